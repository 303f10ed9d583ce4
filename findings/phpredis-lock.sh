#!/usr/bin/env bash
# phpredis 5.3.7 (PHP 8.2.37, Redis 7.0.15): a request that cannot lock its session runs anyway and loses its changes.
#
# PHP's own session files make a visitor's second request wait until the first has ended.
# `redis.session.locking_enabled` promises the same for sessions in Redis. But it waits for 20 ms only.
# Then session_start() returns true, and the request runs with the session as it was, without the lock.
# At its end the library drops what the request has changed. session_write_close() returns true for that too.
# Only a notice and a warning in PHP's log tell. The warning suspects a wrong session.save_path.
#
# Seen: two requests put bread and milk into one cart. The first takes 2 s, the second starts meanwhile.
#   sessions in files: bread and milk
#   sessions in Redis: bread; both requests were told that all went well
# `redis.session.lock_retries` and `lock_wait_time` make it wait longer.
#
# Needs: Debian 12 on amd64.
set -euo pipefail
folder=$(mktemp -d)
server=
trap '[[ -z $server ]] || { kill "$server"; wait "$server" || true; }; rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -qq php8.2-cli=8.2.37-1~deb12u1 php8.2-redis=5.3.7+4.3.0-3 php8.2-igbinary=3.2.13-1 \
    redis-tools=5:7.0.15-1~deb12u10 libargon2-1 libsodium23 libedit2 libmagic1 libxml2 libpcre2-8-0 \
    libatomic1 libjemalloc2 liblzf1 2> /dev/null
for package in *.deb; do dpkg -x "$package" .; done
export LD_LIBRARY_PATH=$folder/usr/lib/x86_64-linux-gnu:$folder/lib/x86_64-linux-gnu

cp usr/bin/redis-check-rdb redis-server # one program with two names
./redis-server --port 0 --unixsocket "$folder/redis.sock" --save '' --daemonize no > redis.log &
server=$!
until [[ -S redis.sock ]]; do sleep 0.1; done

cat > request.php <<'PHP'
<?php // request.php ARTICLE MILLISECONDS: puts an article into the cart of one visitor, and takes its time.
session_id('examplevisitor');
$started = session_start();
$_SESSION['cart'][] = $argv[1];
touch("$argv[1].started");
usleep($argv[2] * 1000);
$saved = session_write_close();
file_put_contents('told.log', $started && $saved ? "success\n" : "failure\n", FILE_APPEND);
PHP
cat > cart.php <<'PHP'
<?php
session_id('examplevisitor');
session_start();
echo implode(' and ', $_SESSION['cart']);
PHP

# cart SETTING... runs two requests of one visitor, the second while the first is busy, and prints the cart.
cart() {
    local php=(usr/bin/php8.2 -n -d display_errors=0 -d error_log="$folder/php.log" -d log_errors=1
        -d session.use_cookies=0 -d session.cache_limiter=
        -d extension_dir="$extensions" -d extension=igbinary.so -d extension=redis.so "$@")
    rm -f bread.started
    "${php[@]}" request.php bread 2000 &
    until [[ -e bread.started ]]; do sleep 0.05; done
    "${php[@]}" request.php milk 0
    wait $!
    "${php[@]}" cart.php
}
extensions=$(dirname "$(find "$folder/usr/lib/php" -name redis.so)")
mkdir sessions
files=$(cart -d session.save_handler=files -d session.save_path="$folder/sessions")
redis=$(cart -d session.save_handler=redis -d session.save_path="unix://$folder/redis.sock" \
    -d redis.session.locking_enabled=1)
told=$(sort told.log | uniq -c | xargs)
echo "cart with sessions in files: $files; in Redis with locking: $redis; four requests were told: $told"
cut -d ']' -f 2- php.log | cut -c 1-120
if [[ $files != 'bread and milk' || $redis != bread || $told != '4 success' ]]; then
    echo 'CHANGED: this is not what was seen'
    exit 1
fi
