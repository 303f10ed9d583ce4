// @fastify/passport over @fastify/session.
import cookie from '@fastify/cookie'
import { Authenticator } from '@fastify/passport'
import session from '@fastify/session'
import fastify from 'fastify'
import { RedisStore } from 'fastify-session-redis-store'
import { Redis } from 'ioredis'
import { Strategy } from 'passport-local'

const passport = new Authenticator()
passport.use(new Strategy((id, password, done) => done(null, password === 'correct-horse' && { id })))
passport.registerUserSerializer(async (user) => user.id)
passport.registerUserDeserializer(async (id) => ({ id }))

const page = async (request) => ({ user: request.user?.id })
await fastify()
  .register(cookie)
  .register(session, {
    store: new RedisStore({ client: new Redis(process.env.REDIS_URL) }),
    secret: 'only-for-tests'.repeat(3),
    cookie: { secure: false, maxAge: 1800_000 },
  })
  .register(passport.initialize())
  .register(passport.secureSession())
  .get('/', page)
  .post('/login', { preValidation: passport.authenticate('local') }, page)
  .post('/logout', (request) => request.logout().then(() => ({})))
  .listen({ host: '127.0.0.1', port: process.env.PORT })
