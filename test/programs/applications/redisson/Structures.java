import java.io.Serializable;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import javax.cache.Cache;
import javax.cache.Caching;
import javax.cache.configuration.FactoryBuilder;
import javax.cache.configuration.MutableCacheEntryListenerConfiguration;
import javax.cache.event.CacheEntryCreatedListener;
import javax.cache.event.CacheEntryEvent;
import org.redisson.Redisson;
import org.redisson.api.RBucket;
import org.redisson.api.RMapCache;
import org.redisson.api.RedissonClient;
import org.redisson.api.map.event.EntryCreatedListener;
import org.redisson.api.map.event.EntryExpiredListener;
import org.redisson.config.Config;
import org.redisson.jcache.configuration.RedissonConfiguration;

/** Uses Redisson's locks, maps and listeners through two servers, whose ports are the arguments. Prints each result. */
public class Structures {
  static final int ENTRIES = 50;
  /** Only a failing run waits this long. */
  static final int TIMEOUT_SECONDS = 30;

  public static void main(String[] ports) throws Exception {
    RedissonClient writer = connect(ports[0]), listener = connect(ports[1]);
    List<RedissonClient> both = List.of(writer, listener);
    System.out.println("lock " + countUnder(both, "plain", client -> client.getLock("lock")));
    System.out.println("fairLock " + countUnder(both, "fair", client -> client.getFairLock("fair-lock")));
    System.out.println("writeLock " + countUnder(both, "write", client -> client.getReadWriteLock("rw").writeLock()));
    System.out.println("synchronousListener " + notifySynchronously(writer, listener));
    expireEntries(writer, listener);
    System.exit(0);
  }

  static RedissonClient connect(String port) {
    Config config = new Config().setMinCleanUpDelay(1).setMaxCleanUpDelay(1).setNettyThreads(2).setThreads(2);
    config.useSingleServer().setAddress("redis://127.0.0.1:" + port).setConnectionMinimumIdleSize(1).setTimeout(20_000);
    return Redisson.create(config);
  }

  /** Each client increments a number 20 times, with a read and a write. @return the number. */
  static int countUnder(List<RedissonClient> clients, String name, Function<RedissonClient, Lock> lockOf)
      throws Exception {
    clients.get(0).getBucket(name).set(0);
    List<Thread> threads = new ArrayList<>();
    for (RedissonClient client : clients) {
      Lock lock = lockOf.apply(client);
      RBucket<Integer> number = client.getBucket(name);
      threads.add(new Thread(() -> {
        for (int i = 0; i < 20; i++) {
          lock.lock();
          number.set(number.get() + 1);
          lock.unlock();
        }
      }));
    }
    for (Thread thread : threads) thread.start();
    for (Thread thread : threads) thread.join();
    return clients.get(0).<Integer>getBucket(name).get();
  }

  /** Redisson's script stops announcing expired entries once PUBLISH returns 0. */
  static void expireEntries(RedissonClient writer, RedissonClient listener) throws Exception {
    CountDownLatch created = new CountDownLatch(ENTRIES), expired = new CountDownLatch(ENTRIES);
    RMapCache<Integer, String> watched = listener.getMapCache("map"), map = writer.getMapCache("map");
    watched.addListener((EntryCreatedListener<Integer, String>) event -> created.countDown());
    watched.addListener((EntryExpiredListener<Integer, String>) event -> expired.countDown());
    for (int i = 0; i < ENTRIES; i++) map.put(i, "value", 200, TimeUnit.MILLISECONDS);
    created.await(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    expired.await(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    System.out.println("created " + (ENTRIES - created.getCount()));
    System.out.println("expired " + (ENTRIES - expired.getCount()));
  }

  static final Set<Integer> NOTIFIED = ConcurrentHashMap.newKeySet();

  public static class SlowListener implements CacheEntryCreatedListener<Integer, String>, Serializable {
    @Override
    public void onCreated(Iterable<CacheEntryEvent<? extends Integer, ? extends String>> events) {
      // A put that does not wait for its listener returns meanwhile.
      LockSupport.parkNanos(50_000_000);
      for (CacheEntryEvent<? extends Integer, ? extends String> event : events) NOTIFIED.add(event.getKey());
    }
  }

  /** A put waits for as many listeners as PUBLISH has counted. @return how many of 10 returned after theirs. */
  static int notifySynchronously(RedissonClient writer, RedissonClient listener) {
    cacheOf(listener, "listener").registerCacheEntryListener(
        new MutableCacheEntryListenerConfiguration<>(FactoryBuilder.factoryOf(SlowListener.class), null, false, true));
    Cache<Integer, String> cache = cacheOf(writer, "writer");
    int notified = 0;
    for (int i = 0; i < 10; i++) {
      cache.put(i, "value");
      if (NOTIFIED.contains(i)) notified++;
    }
    return notified;
  }

  /** A manager has one cache of a name, and is identified by its class loader. */
  static Cache<Integer, String> cacheOf(RedissonClient client, String role) {
    ClassLoader loader = new URLClassLoader(role, new URL[0], Structures.class.getClassLoader());
    return Caching.getCachingProvider().getCacheManager(null, loader)
        .createCache("cache", RedissonConfiguration.<Integer, String>fromInstance(client));
  }
}
