#!/usr/bin/env bash
# phpredis 5.3.7 (PHP 8.2.37, Redis 7.0.15): a request that cannot lock its session runs anyway and loses its changes.
#
# With PHP's session files, a user's second request waits for the first. `redis.session.locking_enabled` promises the
# same for Redis, but waits only 20 ms. session_start() then returns true, and the request runs without the lock. At the
# end, the library discards its changes, and session_write_close() also returns true. PHP logs only a notice and a
# warning, which wrongly blames session.save_path.
#
# Observed: two requests put bread and milk into one cart. The first takes 2 s, the second starts meanwhile.
#   sessions in files: bread and milk
#   sessions in Redis: bread; both requests reported success
# `redis.session.lock_retries` and `lock_wait_time` make it wait longer.
#
# Needs: Debian 12 on amd64.
set -euo pipefail
workdir=$(mktemp -d)
server=
trap '[[ -z $server ]] || { kill "$server"; wait "$server" || true; }; rm -rf "$workdir"' EXIT
cd "$workdir"
apt-get download -qq php8.2-cli=8.2.37-1~deb12u1 php8.2-redis=5.3.7+4.3.0-3 php8.2-igbinary=3.2.13-1 \
    redis-tools=5:7.0.15-1~deb12u10 libargon2-1 libsodium23 libedit2 libmagic1 libxml2 libpcre2-8-0 \
    libatomic1 libjemalloc2 liblzf1 2> /dev/null
for package in *.deb; do dpkg -x "$package" .; done
export LD_LIBRARY_PATH=$workdir/usr/lib/x86_64-linux-gnu:$workdir/lib/x86_64-linux-gnu

cp usr/bin/redis-check-rdb redis-server # one binary with two names
./redis-server --port 0 --unixsocket "$workdir/redis.sock" --save '' --daemonize no > redis.log &
server=$!
until [[ -S redis.sock ]]; do sleep 0.1; done

cat > request.php <<'PHP'
<?php // request.php ARTICLE MILLISECONDS: puts an article into the cart of one user, with a delay.
session_id('examplesession');
$started = session_start();
$_SESSION['cart'][] = $argv[1];
touch("$argv[1].started");
usleep($argv[2] * 1000);
$saved = session_write_close();
file_put_contents('results.log', $started && $saved ? "success\n" : "failure\n", FILE_APPEND);
PHP
cat > cart.php <<'PHP'
<?php
session_id('examplesession');
session_start();
echo implode(' and ', $_SESSION['cart']);
PHP

# cart SETTING... runs two requests of one user, the second while the first is busy, and prints the cart.
cart() {
    local php=(usr/bin/php8.2 -n -d display_errors=0 -d error_log="$workdir/php.log" -d log_errors=1
        -d session.use_cookies=0 -d session.cache_limiter=
        -d extension_dir="$extensions" -d extension=igbinary.so -d extension=redis.so "$@")
    rm -f bread.started
    "${php[@]}" request.php bread 2000 &
    until [[ -e bread.started ]]; do sleep 0.05; done
    "${php[@]}" request.php milk 0
    wait $!
    "${php[@]}" cart.php
}
extensions=$(dirname "$(find "$workdir/usr/lib/php" -name redis.so)")
mkdir sessions
files=$(cart -d session.save_handler=files -d session.save_path="$workdir/sessions")
redis=$(cart -d session.save_handler=redis -d session.save_path="unix://$workdir/redis.sock" \
    -d redis.session.locking_enabled=1)
results=$(sort results.log | uniq -c | xargs)
echo "cart with sessions in files: $files; in Redis with locking: $redis; results of four requests: $results"
cut -d ']' -f 2- php.log | cut -c 1-120
if [[ $files != 'bread and milk' || $redis != bread || $results != '4 success' ]]; then
    echo 'CHANGED: this is not what was seen'
    exit 1
fi
