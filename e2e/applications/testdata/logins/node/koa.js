// koa-passport over koa-session.
import Koa from 'koa'
import passport from 'koa-passport'
import redisStore from 'koa-redis'
import session from 'koa-session'
import { Strategy } from 'passport-local'

passport.use(new Strategy((id, password, done) => done(null, password === 'correct-horse' && { id })))
passport.serializeUser((user, done) => done(null, user.id))
passport.deserializeUser((id, done) => done(null, { id }))

const app = new Koa({ keys: ['only-for-tests'] })
app.use(session({ store: redisStore({ url: process.env.REDIS_URL }) }, app))
app.use(passport.initialize())
app.use(passport.session())
app.use(async (ctx, next) => {
  if (ctx.path === '/login') await passport.authenticate('local')(ctx, next)
  if (ctx.path === '/logout') await ctx.logout()
  if (ctx.path === '/change') ctx.session.n = (ctx.session.n ?? 0) + 1
  ctx.body = { user: ctx.state.user?.id }
})
app.listen(process.env.PORT, '127.0.0.1')
