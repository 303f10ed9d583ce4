#!/usr/bin/env bash
# Vert.x 4.5.14 (Redis 7.0.15): a request with an expired session waits 2 seconds.
#
# In a cluster, a new session may not have reached the server that receives the next request. If the store does not find
# a session, Vert.x therefore retries every 5 ms for 2 seconds. It does so with Redis too, where there is nothing to
# wait for. Browsers keep sending the cookie of an expired session, so every returning user is affected.
# `RedisSessionStore.create(vertx, 0, redis)` disables the retries.
#
# Observed: a session expires after 1 second without a request, and the browser requests a page after 2 seconds.
#   sessions in memory: the page loads immediately
#   sessions in Redis:  the page takes 2 seconds, and Redis is queried for the session more than 20 times
#
# Needs: Debian 12 on amd64, Java 17 and Maven.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"
apt-get download -qq redis-tools=5:7.0.15-1~deb12u10 libatomic1 libjemalloc2 liblzf1 2> /dev/null
for package in *.deb; do dpkg -x "$package" .; done
cp usr/bin/redis-check-rdb redis-server # one binary with two names
cat > pom.xml <<'XML'
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>com.example</groupId><artifactId>finding</artifactId><version>1</version>
  <dependencies>
    <dependency>
      <groupId>io.vertx</groupId><artifactId>vertx-web-sstore-redis</artifactId><version>4.5.14</version>
    </dependency>
  </dependencies>
</project>
XML
mvn --quiet --batch-mode dependency:copy-dependencies -DoutputDirectory=libraries > maven.log 2>&1 ||
    { cat maven.log && exit 1; }

cat > Main.java <<'JAVA'
import io.vertx.core.Vertx;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.handler.SessionHandler;
import io.vertx.ext.web.sstore.LocalSessionStore;
import io.vertx.ext.web.sstore.SessionStore;
import io.vertx.ext.web.sstore.redis.RedisSessionStore;
import io.vertx.redis.client.Command;
import io.vertx.redis.client.Redis;
import io.vertx.redis.client.Request;
import java.net.CookieManager;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;

public class Main {
    /** Returns the milliseconds that a page takes for a user whose session has expired. */
    static long wait(Vertx vertx, SessionStore store) throws Exception {
        var pages = Router.router(vertx);
        pages.route().handler(SessionHandler.create(store).setSessionTimeout(1000));
        pages.route().handler(request -> request.end("page"));
        var server = vertx.createHttpServer().requestHandler(pages).listen(0, "127.0.0.1");
        var port = server.toCompletionStage().toCompletableFuture().get().actualPort();
        var browser = HttpClient.newBuilder().cookieHandler(new CookieManager()).build();
        var page = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port)).build();
        browser.send(page, HttpResponse.BodyHandlers.ofString());
        Thread.sleep(2000);
        var start = System.nanoTime();
        browser.send(page, HttpResponse.BodyHandlers.ofString());
        return (System.nanoTime() - start) / 1_000_000;
    }

    public static void main(String[] arguments) throws Exception {
        int port;
        try (var free = new ServerSocket(0)) {
            port = free.getLocalPort();
        }
        var start = new ProcessBuilder("./redis-server", "--port", "" + port, "--bind", "127.0.0.1", "--save", "");
        start.environment().put("LD_LIBRARY_PATH", "usr/lib/x86_64-linux-gnu");
        var process = start.redirectOutput(ProcessBuilder.Redirect.DISCARD).start();
        try {
            var vertx = Vertx.vertx();
            var memory = wait(vertx, LocalSessionStore.create(vertx));
            var client = Redis.createClient(vertx, "redis://127.0.0.1:" + port);
            var redis = wait(vertx, RedisSessionStore.create(vertx, client));
            var statistics = client.send(Request.cmd(Command.INFO).arg("commandstats"));
            var text = statistics.toCompletionStage().toCompletableFuture().get().toString();
            var reads = Integer.parseInt(text.replaceAll("(?s).*cmdstat_get:calls=(\\d+).*", "$1"));
            System.out.printf("sessions in memory: %d ms; in Redis: %d ms and %d reads%n", memory, redis, reads);
            if (memory > 1500 || redis < 2000 || reads <= 20) {
                System.out.println("CHANGED: this is not what was seen");
                process.destroy();
                System.exit(1);
            }
        } finally {
            process.destroy();
        }
        System.exit(0);
    }
}
JAVA
java -cp 'libraries/*' Main.java
