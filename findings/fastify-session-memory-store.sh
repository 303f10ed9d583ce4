#!/usr/bin/env bash
# @fastify/session 11.2.2 with fastify-session-redis-store 7.1.2 (fastify 5.12.10, ioredis 6.2.0): a session is saved
# once and never again.
#
# Since 11.2, a minor release, a stored session is updated with the store's method compareAndSet. The Redis store has
# none of its own, but extends the library's MemoryStore, so the application starts without an error. The inherited
# method looks for the session in an empty map in memory and fails. The response to such a request has status 200.
#
# Observed: three requests that each add 1 to a counter in the session.
#   11.1.3: 200:1 200:2 200:3
#   11.2.2: 200:1 200:2 200:1
# Needs Node.js and redis-server.
set -euo pipefail
workdir=$(mktemp -d)
cd "$workdir"
redis-server --port 0 --unixsocket "$workdir/redis.sock" --save '' > /dev/null &
server=$!
trap 'kill "$server"; rm -rf "$workdir"' EXIT
npm init -y > /dev/null

cat > main.mjs <<'JS'
import cookie from '@fastify/cookie'
import session from '@fastify/session'
import Fastify from 'fastify'
import { RedisStore } from 'fastify-session-redis-store'
import { Redis } from 'ioredis'

const client = new Redis({ path: 'redis.sock' })
const app = Fastify()
await app.register(cookie)
await app.register(session, { store: new RedisStore({ client }), secret: 'x'.repeat(32), cookie: { secure: false } })
app.post('/', async (request) => String(request.session.n = (request.session.n ?? 0) + 1))

const cookies = {}
const seen = []
for (let i = 0; i < 3; i++) {
  const response = await app.inject({ method: 'POST', url: '/', cookies })
  for (const { name, value } of response.cookies) cookies[name] = value
  seen.push(`${response.statusCode}:${response.body}`)
}
console.log(seen.join(' '))
client.disconnect()
JS

# expect VERSION OUTPUT runs the application with that version of @fastify/session.
expect() {
    npm install --silent --no-audit --no-fund fastify@5.12.10 @fastify/cookie@11.1.6 "@fastify/session@$1" \
        fastify-session-redis-store@7.1.2 ioredis@6.2.0
    local seen
    seen=$(node main.mjs)
    echo "$1: $seen"
    if [[ $seen != "$2" ]]; then
        echo "CHANGED: this is not what was seen"
        exit 1
    fi
}

expect 11.1.3 '200:1 200:2 200:3'
expect 11.2.2 '200:1 200:2 200:1'
