import Router from '@koa/router'
import Koa from 'koa'
import passport from 'koa-passport'
import redisStore from 'koa-redis'
import session from 'koa-session'
import { slow } from '../slow.mjs'

const store = redisStore({ url: process.env.REDIS_URL })
store.on('error', (error) => console.error('sessions:', error.message))

const app = new Koa()
app.keys = ['not a secret in this example']
app.use(session({ store, maxAge: Number(process.env.SESSION_SECONDS ?? 1800) * 1000 }, app))
app.use(passport.initialize())
app.use(passport.session())
passport.serializeUser((user, done) => done(null, user.id))
passport.deserializeUser((id, done) => done(null, { id }))

const page = (ctx) => ({ user: ctx.state.user?.id ?? null, n: ctx.session.n ?? 0 })
const router = new Router()

router.get('/', (ctx) => {
  ctx.body = page(ctx)
})

router.post('/change', (ctx) => {
  ctx.session.n = (ctx.session.n ?? 0) + 1
  ctx.body = page(ctx)
})

// Passport gives the session a new id.
router.post('/login', async (ctx) => {
  await ctx.login({ id: ctx.query.user })
  ctx.body = page(ctx)
})

router.post('/logout', async (ctx) => {
  await ctx.logout()
  ctx.session = null // otherwise the browser's next user inherits the session's data
  ctx.body = { user: null, n: 0 }
})

router.post('/slow', async (ctx) => {
  await slow(ctx.query.file)
  ctx.session.n = (ctx.session.n ?? 0) + 1
  ctx.body = page(ctx)
})

app.use(router.routes())
app.listen(process.env.PORT, '127.0.0.1', () => console.log('ready'))
