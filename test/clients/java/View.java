import io.lettuce.core.ScanArgs;
import io.lettuce.core.ScanIterator;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Scanner;
import java.util.function.BiConsumer;
import java.util.function.Function;
import redis.clients.jedis.HostAndPort;

/** Programs for cluster-view.test.ts. The argument selects the library. */
public class View {
  public static void main(String[] args) {
    int port = Integer.parseInt(System.getenv("PORT"));
    if (args[0].equals("jedis")) {
      var client = redis.clients.jedis.RedisClusterClient.create(new HostAndPort("127.0.0.1", port));
      serve(client::set, pattern -> client.scanIteration(1000, pattern).collect(new ArrayList<>()));
    } else {
      var url = "redis://127.0.0.1:" + port + "?timeout=10s";
      var client = io.lettuce.core.cluster.RedisClusterClient.create(url).connect().sync();
      serve(client::set, pattern -> ScanIterator.scan(client, ScanArgs.Builder.matches(pattern).limit(1000)).stream().toList());
    }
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
