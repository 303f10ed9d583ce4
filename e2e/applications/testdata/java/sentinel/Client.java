import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import java.io.FileOutputStream;
import java.io.PrintStream;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Scanner;
import java.util.function.BiConsumer;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisSentinelClient;

/** Drives Jedis or Lettuce in Sentinel mode. See sentinel_test.go. */
public class Client {
    record Connection(UnaryOperator<String> info, BiConsumer<String, String> set, Runnable close) {}

    static Connection jedis(List<HostAndPort> sentinels, String key, boolean sentinelPassword) {
        var withKey = DefaultJedisClientConfig.builder().password(key).build();
        var builder = RedisSentinelClient.builder()
                .masterName("hydrastore").sentinels(new LinkedHashSet<>(sentinels));
        if (sentinelPassword) {
            builder.sentinelClientConfig(withKey);
        }
        var client = builder.clientConfig(withKey).build();
        return new Connection(client::info, client::set, client::close);
    }

    static Connection lettuce(List<HostAndPort> sentinels, String key, boolean sentinelPassword) {
        var uri = RedisURI.builder().withSentinelMasterId("hydrastore").withPassword(key.toCharArray());
        for (var sentinel : sentinels) {
            var sentinelURI = RedisURI.Builder.redis(sentinel.getHost(), sentinel.getPort());
            uri.withSentinel((sentinelPassword ? sentinelURI.withPassword(key.toCharArray()) : sentinelURI).build());
        }
        var client = RedisClient.create(uri.build());
        var commands = client.connect().sync();
        return new Connection(commands::info, commands::set, client::shutdown);
    }

    public static void main(String[] args) throws Exception {
        var responses = new PrintStream(new FileOutputStream("/dev/fd/3"), true);
        Connection connection = null;
        for (var lines = new Scanner(System.in); lines.hasNextLine();) {
            var words = lines.nextLine().split(" ");
            try {
                if (words[0].equals("connect")) {
                    if (connection != null) {
                        connection.close().run();
                        connection = null;
                    }
                    var sentinels = Stream.of(words[1].split(",")).map(HostAndPort::from).toList();
                    var password = words[3].equals("password");
                    connection = args[0].equals("Jedis")
                            ? jedis(sentinels, words[2], password) : lettuce(sentinels, words[2], password);
                    responses.println("connected");
                } else {
                    var info = connection.info().apply("server");
                    connection.set().accept(args[0], "1");
                    responses.println(info.replaceFirst("(?s).*tcp_port:(\\d+).*", "$1"));
                }
            } catch (RuntimeException e) {
                responses.println("error " + e.toString().replace('\n', ' '));
            }
        }
    }
}
