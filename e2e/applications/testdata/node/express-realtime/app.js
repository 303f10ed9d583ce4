// An Express application whose sessions, rate limit and socket.io adapter share one Redis URL.
import { createServer } from 'node:http'
import { createAdapter } from '@socket.io/redis-adapter'
import { RedisStore } from 'connect-redis'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import session from 'express-session'
import passport from 'passport'
import { RedisStore as LimitStore } from 'rate-limit-redis'
import { createClient } from 'redis'
import { Server } from 'socket.io'

const redis = await createClient({ url: process.env.REDIS_URL }).connect()
const subscriber = await redis.duplicate().connect()

const app = express()
const sessions = session({
  store: new RedisStore({ client: redis }),
  secret: 'not a secret in this example',
  resave: false,
  saveUninitialized: false,
})
app.use(sessions, passport.session())
passport.serializeUser((user, done) => done(null, user))
passport.deserializeUser((user, done) => done(null, user))

const page = (req, res) => res.json({ user: req.user })
app.get('/', page)
app.post('/login', (req, res, next) => req.login(req.query.user, next), page)
app.post('/logout', (req, res, next) => req.session.destroy(next), (req, res) => res.json({}))

const store = new LimitStore({ sendCommand: (...args) => redis.sendCommand(args) })
const limiter = rateLimit({ windowMs: 3_600_000, limit: 3, store })
app.get('/limited', limiter, (req, res) => res.send('ok'))
app.post('/reset', async (req, res) => {
  await store.resetKey(req.ip)
  res.send('ok')
})

const server = createServer(app)
const io = new Server(server, {
  adapter: createAdapter(redis, subscriber, { requestsTimeout: 60_000 }),
  pingInterval: 600_000, // the test's client does not respond to pings
})
io.engine.use(sessions)
io.on('connection', (socket) => {
  socket.data.user = socket.request.session.passport.user
  socket.join(socket.data.user)
  socket.on('message', (to, text) => io.to(to).emit('message', socket.data.user, text))
})
// The adapter waits for as many responses as PUBSUB NUMSUB counts subscribers.
app.get('/online', async (req, res) => res.json((await io.fetchSockets()).map((socket) => socket.data.user).sort()))

await subscriber.ping() // the adapter's subscriptions precede it
server.listen(process.env.PORT, '127.0.0.1', () => console.log('ready'))
