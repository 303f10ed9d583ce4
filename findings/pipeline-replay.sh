#!/usr/bin/env bash
# go-redis 9.23.0 and redis-py 8.2.1: one LOADING reply makes the client send a whole pipeline again, including the
# commands that have succeeded. The caller sees no error.
#
# The clients have their default settings. go-redis does so only if the first reply is LOADING, and redis-py for any
# reply. The server is Redis 8.8.0, where a script returns that error once. The pipelines do not use MULTI.
#
# Observed, as the result of a single INCR beside that script:
#   go-redis: script first 2, script last 1
#   redis-py: script first 2, script last 2
set -euo pipefail
directory=$(mktemp -d)
trap 'kill "${server:-}" 2>/dev/null || true; wait; rm -rf "$directory"' EXIT
cd "$directory"

micromamba create --quiet --yes --prefix "$directory/server" --override-channels --channel conda-forge redis-server=8.8.0
server/bin/redis-server --port 0 --unixsocket socket --save '' >log &
server=$!
for _ in {1..100}; do [[ -S socket ]] || sleep 0.1; done
export SCRIPT="if redis.call('INCR', KEYS[1]) == 1 then return redis.error_reply('LOADING once') end return 1"

cat >main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/redis/go-redis/v9"
)

func main() {
	ctx := context.Background()
	p := redis.NewClient(&redis.Options{Network: "unix", Addr: "socket"}).Pipeline()
	p.Eval(ctx, os.Getenv("SCRIPT"), []string{"a"})
	first := p.Incr(ctx, "b")
	if _, err := p.Exec(ctx); err != nil {
		panic(err)
	}
	last := p.Incr(ctx, "c")
	p.Eval(ctx, os.Getenv("SCRIPT"), []string{"d"})
	_, _ = p.Exec(ctx) // returns the script's error
	fmt.Printf("go-redis: script first %d, script last %d\n", first.Val(), last.Val())
}
GO
go mod init example.com/finding 2>/dev/null
go get github.com/redis/go-redis/v9@v9.23.0 2>/dev/null
go run . | tee seen

python3 -m venv python
python/bin/pip install --quiet redis==8.2.1
python/bin/python - <<'PYTHON' | tee -a seen
import os
import redis

p = redis.Redis(unix_socket_path="socket").pipeline(transaction=False)
first = p.eval(os.environ["SCRIPT"], 1, "e").incr("f").execute()[1]
last = p.incr("g").eval(os.environ["SCRIPT"], 1, "h").execute()[0]
print(f"redis-py: script first {first}, script last {last}")
PYTHON

printf '%s\n' 'go-redis: script first 2, script last 1' 'redis-py: script first 2, script last 2' | diff - seen
