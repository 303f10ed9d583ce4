#!/usr/bin/env bash
# Redis 8.8.0: LSET with an index far beyond the end of a small list overwrites an element and replies OK.
#
# The command reference says: "An error is returned for out of range indexes." Only the low 32 bits of the index count,
# so 4294967297 (2^32 + 1) means 1. LINDEX treats the same index as out of range.
#
# Observed, with the list a b c:
#   LSET list 4294967297 x: OK, and the list is a x c
#   LINDEX list 4294967297: nil
set -euo pipefail
directory=$(mktemp -d)
trap 'kill "${server:-}" 2>/dev/null; wait; rm -rf "$directory"' EXIT
cd "$directory"
micromamba create --quiet --yes --prefix "$directory/redis" --override-channels --channel conda-forge redis-server=8.8.0

redis/bin/redis-server --port 0 --unixsocket socket --save '' >log &
server=$!
for _ in {1..100}; do [[ -S socket ]] || sleep 0.1; done
redis() { redis/bin/redis-cli -s socket "$@" | xargs; }

redis RPUSH list a b c >/dev/null
seen="LSET: $(redis LSET list 4294967297 x), list: $(redis LRANGE list 0 -1), LINDEX: '$(redis LINDEX list 4294967297)'"
echo "$seen"
if [[ $seen != "LSET: OK, list: a x c, LINDEX: ''" ]]; then
    echo "CHANGED: this is not what was seen" >&2
    exit 1
fi
