import java.net.URI;
import java.util.Arrays;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CountDownLatch;
import redis.clients.jedis.AbstractTransaction;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.params.SetParams;

/**
 * Uses Jedis as its users do, and prints every reply.
 *
 * <pre>
 * java -cp 'target/dependency/*' JedisProgram.java redis://127.0.0.1:6379/3
 * java -cp 'target/dependency/*' JedisProgram.java redis://127.0.0.1:6379 cluster
 * </pre>
 *
 * With rediss://user:password@… the certificates come from the properties javax.net.ssl.trustStore and keyStore.
 */
public class JedisProgram {
  /** The default of 2 s is too short for a busy machine. */
  private static final int TIMEOUT_MS = 60_000;

  public static void main(String[] args) throws Exception {
    var url = URI.create(args[0]);
    var node = new HostAndPort(url.getHost(), url.getPort());
    var config = DefaultJedisClientConfig.builder(url).timeoutMillis(TIMEOUT_MS).build();
    if (args.length > 1) {
      useCluster(Set.of(node), config);
      return;
    }
    try (RedisClient client = RedisClient.builder().hostAndPort(node).clientConfig(config).build()) {
      say(client.flushDB());
      useStrings(client);
      usePipeline(client);
      useTransaction(client);
      useScript(client);
      usePubSub(client);
      scan(client);
    }
  }

  private static void say(Object... answers) {
    System.out.println(Arrays.deepToString(answers));
  }

  private static void useStrings(RedisClient client) {
    say(client.set("k", "v", SetParams.setParams().ex(60)), client.get("k"), client.get("none"), client.setnx("k", "w"));
    say(client.mget("k", "none"), client.incrBy("n", 41), client.incrByFloat("f", 1.5));
    say(client.ttl("k") > 30, client.del("k", "none"), client.exists("k"));
    client.set("text", "no number");
    try {
      say(client.incr("text"));
    } catch (JedisDataException error) {
      say(error.getMessage());
    }
  }

  private static void usePipeline(RedisClient client) {
    try (var pipeline = client.pipelined()) {
      pipeline.set("piped", "1");
      pipeline.incr("piped");
      pipeline.get("piped");
      say(pipeline.syncAndReturnAll());
    }
  }

  /** The second transaction fails, because another connection changes the watched key. */
  private static void useTransaction(RedisClient client) {
    for (boolean isDisturbed : new boolean[] {false, true}) {
      try (AbstractTransaction transaction = client.transaction(false)) {
        transaction.watch("n");
        if (isDisturbed) client.incr("n");
        transaction.multi();
        transaction.incrBy("n", 10);
        transaction.get("n");
        say(transaction.exec());
      }
    }
  }

  private static void useScript(RedisClient client) {
    String sha1 = client.scriptLoad("return redis.call('INCRBY', KEYS[1], ARGV[1])");
    say(sha1, client.evalsha(sha1, 1, "n", "5"), client.eval("return {1, 'two', false}"));
  }

  private static void usePubSub(RedisClient client) throws InterruptedException {
    CountDownLatch hasSubscribed = new CountDownLatch(1);
    JedisPubSub subscriber =
        new JedisPubSub() {
          @Override
          public void onSubscribe(String channel, int count) {
            hasSubscribed.countDown();
          }

          @Override
          public void onMessage(String channel, String message) {
            say(channel, message);
            unsubscribe();
          }
        };
    Thread thread = new Thread(() -> client.subscribe(subscriber, "news"));
    thread.start();
    hasSubscribed.await();
    long receivers = client.publish("news", "hello");
    thread.join();
    say(receivers);
  }

  private static void scan(RedisClient client) {
    for (int i = 0; i < 100; i++) client.set("scanned:" + i, "" + i);
    var pages = client.scanIteration(10, "scanned:*");
    var keys = new TreeSet<String>();
    while (!pages.isIterationCompleted()) keys.addAll(pages.nextBatchList());
    say(keys);
  }

  /** Prints how many of 100 keys have the value that they were given. */
  private static void useCluster(Set<HostAndPort> nodes, DefaultJedisClientConfig config) {
    try (RedisClusterClient client = RedisClusterClient.builder().nodes(nodes).clientConfig(config).build()) {
      int right = 0;
      for (int i = 0; i < 100; i++) {
        client.set("java:" + i, "" + i);
        if (client.get("java:" + i).equals("" + i)) right++;
      }
      System.out.println(right);
    }
  }
}
