import { RedisStore } from 'connect-redis'
import express from 'express'
import session from 'express-session'
import { Redis } from 'ioredis'
import passport from 'passport'
import { slow } from '../slow.mjs'

const seconds = Number(process.env.SESSION_SECONDS ?? 1800)
const redis = new Redis(process.env.REDIS_URL)
redis.on('error', (error) => console.error('sessions:', error.message))
const store = new RedisStore({ client: redis, ttl: seconds })

const app = express()
app.use(session({ store, secret: 'not a secret in this example', resave: false, saveUninitialized: false }))
app.use(passport.session())
passport.serializeUser((user, done) => done(null, user.id))
passport.deserializeUser((id, done) => done(null, { id }))

const page = (req) => ({ user: req.user?.id ?? null, n: req.session.n ?? 0 })

app.get('/', (req, res) => res.json(page(req)))

app.post('/change', (req, res) => {
  req.session.n = (req.session.n ?? 0) + 1
  res.json(page(req))
})

// Passport gives the session a new id at login and at logout.
app.post('/login', (req, res, next) => {
  req.login({ id: req.query.user }, (error) => (error ? next(error) : res.json(page(req))))
})

app.post('/logout', (req, res, next) => {
  req.logout((error) => (error ? next(error) : res.json(page(req))))
})

app.post('/slow', async (req, res) => {
  await slow(req.query.file)
  req.session.n = (req.session.n ?? 0) + 1
  res.json(page(req))
})

app.get('/list', (req, res, next) => {
  store.length((error, sessions) => (error ? next(error) : res.json({ sessions })))
})

app.post('/clear', (req, res, next) => {
  store.clear((error) => (error ? next(error) : res.json({})))
})

app.listen(process.env.PORT, '127.0.0.1', () => console.log('ready'))
