# Starts an application: sh run.sh FILE PACKAGES. It listens on PORT and keeps its files in TMPDIR. Its store is at
# REDIS_URL, or at 127.0.0.1:REDIS_PORT with REDIS_PASSWORD. Passwords use the cheapest hash, for tests only.
set -eu
PATH=$2/venv/bin:$PATH

serve_php() {
    PHP_CLI_SERVER_WORKERS=4 exec php -q -d error_log=/dev/stderr -S "127.0.0.1:$PORT" "$@"
}

case $1 in
*.sh) . "./$1" ;;
*.php) serve_php "$1" ;;
*.py) exec python "$1" ;;
*.rb) exec ruby "$1" ;;
*.pl) exec perl "$1" ;;
*.js)
    cp "$1" package.json "$TMPDIR"
    ln -s "$2/node_modules" "$TMPDIR"
    exec node "$TMPDIR/$1"
    ;;
*.java)
    javac -J-XX:TieredStopAtLevel=1 -proc:none -d "$TMPDIR" -cp "$2/lib/*" "$1"
    exec java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp "$2/lib/*:$TMPDIR:." "shop.${1%.java}"
    ;;
esac
