// An Express application with login, logout and a view counter. Only REDIS_URL refers to Hydrastore.
import { RedisStore } from 'connect-redis'
import express from 'express'
import session from 'express-session'
import passport from 'passport'
import { createClient } from 'redis'

const client = createClient({ url: process.env.REDIS_URL })
client.on('error', console.error) // without a handler, a lost connection terminates the process
await client.connect()

// Passport stores the ID in the session as passport.user, where Hydrastore's express profile finds it.
passport.serializeUser((user, done) => done(null, user.id))
passport.deserializeUser((id, done) => done(null, { id }))

const app = express()
app.use(express.urlencoded())
app.use(session({
  store: new RedisStore({ client }),
  secret: 'change me',
  cookie: { maxAge: 30 * 60 * 1000 }, // the idle timeout, in milliseconds
  resave: false,
  saveUninitialized: false,
}))
app.use(passport.session())

app.get('/', (req, res) => {
  req.session.views = (req.session.views ?? 0) + 1
  res.type('text').send(`user: ${req.user?.id ?? 'anonymous'}, views: ${req.session.views}\n`)
})

app.post('/login', (req, res, next) => {
  // A real application verifies a password hash from its user database here.
  if (req.body?.user !== 'ada' || req.body.password !== 'ada-password') {
    return res.status(401).send('wrong user name or password\n')
  }
  req.login({ id: req.body.user }, (error) => (error ? next(error) : res.send('logged in\n')))
})

app.post('/logout', (req, res, next) => {
  req.logout((error) => (error ? next(error) : res.send('logged out\n')))
})

app.listen(3000, '127.0.0.1')
