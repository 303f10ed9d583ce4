#!/usr/bin/env bash
# Redis 8.8.0: whether SET accepts XX together with IFEQ depends on their order.
#
# Observed, with the key k holding a:
#   SET k b XX IFEQ a: ERR syntax error
#   SET k b IFEQ a XX: OK
set -euo pipefail
directory=$(mktemp -d)
trap 'kill "${server:-}" 2>/dev/null; wait; rm -rf "$directory"' EXIT
cd "$directory"
micromamba create --quiet --yes --prefix "$directory/redis" --override-channels --channel conda-forge redis-server=8.8.0

redis/bin/redis-server --port 0 --unixsocket socket --save '' >log &
server=$!
for _ in {1..100}; do [[ -S socket ]] || sleep 0.1; done
redis() { redis/bin/redis-cli -s socket "$@" | xargs; }

redis SET k a >/dev/null
seen="XX first: $(redis SET k b XX IFEQ a), IFEQ first: $(redis SET k b IFEQ a XX)"
echo "$seen"
if [[ $seen != "XX first: ERR syntax error, IFEQ first: OK" ]]; then
    echo "CHANGED: this is not what was seen" >&2
    exit 1
fi
