#!/usr/bin/env bash
# Redis 8.8.0: a stall during CLUSTER MEET leaves two nodes in permanent disagreement about their cluster.
#
# The first node abandons its handshake after cluster-node-timeout, and does not repeat it. The second still receives
# the request when it continues, and completes its own handshake. It then lists the first as a connected member, and the
# first answers its pings without ever listing it. Only a second CLUSTER MEET repairs that. Servers with a short timeout
# on a busy machine, as in tests, meet this.
#
# Observed, ten timeouts after a stall of three:
#   the first node knows 1 node; the second knows 2, and 2 are connected
#   after a second CLUSTER MEET, the first node knows 2
set -euo pipefail
directory=$(mktemp -d)
servers=()
trap 'kill -KILL "${servers[@]}" 2>/dev/null; wait 2>/dev/null; rm -rf "$directory"' EXIT
cd "$directory"
micromamba create --quiet --yes --prefix "$directory/redis" --override-channels --channel conda-forge redis-server=8.8.0

first=$((9000 + RANDOM % 900))
second=$((first + 1))
redis() { redis/bin/redis-cli -p "$@"; }
for port in "$first" "$second"; do
    redis/bin/redis-server --bind 127.0.0.1 --port "$port" --save '' --cluster-enabled yes --cluster-node-timeout 1000 \
        --cluster-config-file "nodes-$port.conf" >"log-$port" &
    servers+=($!)
    for _ in {1..100}; do grep -q 'Ready to accept' "log-$port" || sleep 0.1; done
done
members() { redis "$1" CLUSTER NODES | grep -v handshake; }

kill -STOP "${servers[1]}"
redis "$first" CLUSTER MEET 127.0.0.1 "$second" >/dev/null
sleep 3
kill -CONT "${servers[1]}"
sleep 10
seen="first: $(members "$first" | wc -l), second: $(members "$second" | wc -l)"
seen+=", connected: $(members "$second" | grep -c ' connected')"

redis "$first" CLUSTER MEET 127.0.0.1 "$second" >/dev/null
for _ in {1..100}; do (($(members "$first" | wc -l) == 2)) || sleep 0.1; done
seen+=", first after a second MEET: $(members "$first" | wc -l)"
echo "$seen"
if [[ $seen != "first: 1, second: 2, connected: 2, first after a second MEET: 2" ]]; then
    echo "CHANGED: this is not what was seen" >&2
    exit 1
fi
