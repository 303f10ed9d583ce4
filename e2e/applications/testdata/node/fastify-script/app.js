import cookie from '@fastify/cookie'
import passport from '@fastify/passport'
import session from '@fastify/session'
import Fastify from 'fastify'
import { RedisStore } from 'fastify-session-redis-store'
import { Redis } from 'ioredis'
import { slow } from '../slow.mjs'

const redis = new Redis(process.env.REDIS_URL)
redis.on('error', (error) => console.error('sessions:', error.message))

// @fastify/session 11.2 updates a session with compareAndSet, which fastify-session-redis-store 7.1.2 lacks.
redis.defineCommand('setIfGeneration', {
  numberOfKeys: 1,
  lua: `
    local stored = redis.call('GET', KEYS[1])
    if not stored or cjson.decode(stored).__fastifySessionMetadata.generation ~= ARGV[1] then
      return 0
    end
    redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3])
    return 1`,
})

class Store extends RedisStore {
  compareAndSet(id, generation, data, done) {
    const changed = Object.assign(new Error('the session has changed'), { code: 'ENOENT' })
    redis.setIfGeneration(this.prefix + id, generation, JSON.stringify(data), data.cookie.originalMaxAge)
      .then((isSet) => done(isSet ? undefined : changed), done)
  }
}

const store = new Store({ client: redis })

const app = Fastify()
await app.register(cookie)
await app.register(session, {
  store,
  secret: 'not a secret in this example, but long',
  cookie: { maxAge: Number(process.env.SESSION_SECONDS ?? 1800) * 1000, secure: false }, // true behind HTTPS
  saveUninitialized: false,
})
await app.register(passport.initialize())
await app.register(passport.secureSession())
passport.registerUserSerializer(async (user) => user.id)
passport.registerUserDeserializer(async (id) => ({ id }))

const page = (request) => ({ user: request.user?.id ?? null, n: request.session.n ?? 0 })

app.get('/', async (request) => page(request))

app.post('/change', async (request) => {
  request.session.n = (request.session.n ?? 0) + 1
  return page(request)
})

// Passport gives the session a new id at login and at logout.
app.post('/login', async (request) => {
  await request.logIn({ id: request.query.user })
  return page(request)
})

app.post('/logout', async (request) => {
  await request.logOut()
  return page(request)
})

app.post('/slow', async (request) => {
  await slow(request.query.file)
  request.session.n = (request.session.n ?? 0) + 1
  return page(request)
})

app.get('/list', (request, reply) => {
  store.length((error, sessions) => reply.send(error ?? { sessions }))
})

app.post('/clear', (request, reply) => {
  store.clear((error) => reply.send(error ?? {}))
})

await app.listen({ host: '127.0.0.1', port: Number(process.env.PORT) })
console.log('ready')
