import io.lettuce.core.ScanArgs;
import io.lettuce.core.ScanIterator;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Scanner;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Function;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.params.ScanParams;
import redis.clients.jedis.providers.ClusterConnectionProvider;

/** Programs for cluster-view.test.ts. The argument selects the library. */
public class View {
  public static void main(String[] args) {
    int port = Integer.parseInt(System.getenv("PORT"));
    if (args[0].equals("jedis")) {
      var seeds = Set.of(new HostAndPort("127.0.0.1", port));
      var provider = new ClusterConnectionProvider(seeds, DefaultJedisClientConfig.builder().timeoutMillis(10_000).build());
      var client = redis.clients.jedis.RedisClusterClient.builder().nodes(seeds).connectionProvider(provider).build();
      serve(client::set, pattern -> scanMasters(provider, pattern));
    } else {
      var url = "redis://127.0.0.1:" + port + "?timeout=10s";
      var cluster = io.lettuce.core.cluster.RedisClusterClient.create(url);
      // A dead master sends no redirection.
      var refresh = ClusterTopologyRefreshOptions.builder().enablePeriodicRefresh(Duration.ofSeconds(10)).build();
      cluster.setOptions(ClusterClientOptions.builder().topologyRefreshOptions(refresh).build());
      var client = cluster.connect().sync();
      serve(client::set, pattern -> ScanIterator.scan(client, ScanArgs.Builder.matches(pattern).limit(1000)).stream().toList());
    }
  }

  /** Jedis's own scanIteration also scans the replicas. */
  static Collection<String> scanMasters(ClusterConnectionProvider provider, String pattern) {
    var found = new ArrayList<String>();
    for (var pool : provider.getPrimaryNodes().values()) {
      try (var master = new Jedis(pool.getResource())) {
        var cursor = "0";
        do {
          var page = master.scan(cursor, new ScanParams().match(pattern).count(1000));
          found.addAll(page.getResult());
          cursor = page.getCursor();
        } while (!cursor.equals("0"));
      }
    }
    return found;
  }

  static void serve(BiConsumer<String, String> set, Function<String, Collection<String>> scan) {
    for (var input = new Scanner(System.in); input.hasNextLine(); ) {
      var prefix = input.nextLine();
      try {
        for (int i = 0; i < Integer.parseInt(System.getenv("KEYS")); i++) set.accept(prefix + i, "v");
        System.out.println(String.join(" ", scan.apply(prefix + "*")));
      } catch (RuntimeException error) {
        System.out.println("error " + error.toString().replace('\n', ' '));
      }
    }
  }
}
