// better-auth with its sessions, session lists and rate limits at one Redis URL. NODE_ENV=production enables the limits.
import { createServer } from 'node:http'
import { redisStorage } from '@better-auth/redis-storage'
import { betterAuth } from 'better-auth'
import { memoryAdapter } from 'better-auth/adapters/memory'
import { fromNodeHeaders, toNodeHandler } from 'better-auth/node'
import { Redis } from 'ioredis'

const names = ['ann', 'bob']
const times = { createdAt: new Date(), updatedAt: new Date() }
const auth = betterAuth({
  baseURL: 'http://shop.example',
  secret: 'not a secret: 0123456789 ABCDEFGHIJKLMNOPQRSTUVWXYZ',
  secondaryStorage: redisStorage({ client: new Redis(process.env.REDIS_URL) }),
  database: memoryAdapter({
    user: names.map((id) => ({ id, name: id, email: `${id}@example.com`, emailVerified: true, ...times })),
    account: names.map((id) => (
      { id, userId: id, accountId: id, providerId: 'credential', password: 'correct-horse', ...times })),
  }),
  emailAndPassword: { enabled: true, password: { verify: ({ hash, password }) => hash === password } }, // for tests only
  rateLimit: { customRules: { '/sign-in/email': { window: 3600, max: 7 } } }, // the default window is 10 s
})

const api = toNodeHandler(auth)
createServer(async (req, res) => {
  const headers = fromNodeHeaders(req.headers)
  if (req.url === '/') res.end(JSON.stringify({ user: (await auth.api.getSession({ headers }))?.user.id }))
  else if (req.url === '/sessions') res.end(String((await auth.api.listSessions({ headers })).length))
  else await api(req, res)
}).listen(process.env.PORT, '127.0.0.1', () => console.log('ready'))
