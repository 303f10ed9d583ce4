#!/usr/bin/env bash
# Redis 7.2.8 and 8.8.0: TIME stands still during a transaction, so a rate limiter that names each request by its
# microsecond counts all requests of one MULTI as one. In Redis 6.2.6 the clock advances.
#
# The reference for TIME says only that it returns the current server time. redis-py wraps a pipeline in MULTI unless
# told otherwise, so a batch of limiter calls meets this without asking for a transaction.
#
# Observed, with three scripts in one MULTI that each add the result of TIME to a set:
#   6.2.6: 3 members
#   7.2.8: 1 member
#   8.8.0: 1 member
set -euo pipefail
directory=$(mktemp -d)
trap 'kill "${server:-}" 2>/dev/null || true; wait; rm -rf "$directory"' EXIT
cd "$directory"

count_request="EVAL \"return redis.call('SADD', KEYS[1], table.concat(redis.call('TIME'), '.'))\" 1 requests"
seen=
for version in 6.2.6 7.2.8 8.8.0; do
    micromamba create --quiet --yes --prefix "$directory/$version" --override-channels --channel conda-forge "redis-server=$version"
    "$version/bin/redis-server" --port 0 --unixsocket "$version/socket" --save '' >log &
    server=$!
    for _ in {1..100}; do [[ -S $version/socket ]] || sleep 0.1; done

    printf '%s\n' MULTI "$count_request" "$count_request" "$count_request" EXEC | "$version/bin/redis-cli" -s "$version/socket" >/dev/null
    seen+="$version: $("$version/bin/redis-cli" -s "$version/socket" SCARD requests); "
    kill "$server"
    wait "$server"
done

echo "$seen"
if [[ $seen != "6.2.6: 3; 7.2.8: 1; 8.8.0: 1; " ]]; then
    echo "CHANGED: this is not what was seen" >&2
    exit 1
fi
