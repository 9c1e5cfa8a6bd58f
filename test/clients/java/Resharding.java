import java.util.Arrays;
import java.util.stream.Collectors;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClusterClient;

/** A writer for resharding.test.ts, with Jedis. */
public class Resharding {
  public static void main(String[] args) throws InterruptedException {
    var nodes = Arrays.stream(System.getenv("NODES").split(",")).map(HostAndPort::from);
    var client = RedisClusterClient.create(nodes.collect(Collectors.toSet()));
    for (int n = 0; ; n++) {
      try {
        client.set(System.getenv("PREFIX") + n, String.valueOf(n));
        System.out.println(n);
      } catch (RuntimeException error) {
        System.err.println(error);
      }
      Thread.sleep(20);
    }
  }
}
