// AdonisJS with the session guard of @adonisjs/auth.
import { defineConfig as auth } from '@adonisjs/auth'
import { sessionGuard } from '@adonisjs/auth/session'
import { IgnitorFactory } from '@adonisjs/core/factories'
import { defineConfig as redis } from '@adonisjs/redis'
import { defineConfig as session, stores } from '@adonisjs/session'

const guardUser = async (id) => ({ getId: () => id, getOriginal: () => id })
const provider = { createUserForGuard: guardUser, findById: guardUser }
const main = { host: '127.0.0.1', port: process.env.REDIS_PORT, password: process.env.REDIS_PASSWORD }
const config = {
  redis: redis({ connection: 'main', connections: { main } }),
  session: session({ store: 'redis', stores: { redis: stores.redis({ connection: 'main' }) }, cookie: { path: '/' } }),
  auth: auth({ default: 'web', guards: { web: sessionGuard({ useRememberMeTokens: false, provider }) } }),
}
const providers = ['redis', 'session', 'auth'].map((name) => () => import(`@adonisjs/${name}/${name}_provider`))

async function page({ auth, request, session }) {
  const guard = auth.use('web')
  if (request.url() === '/login') await guard.login(request.qs().user)
  if (request.url() === '/logout') await guard.logout()
  if (request.url() === '/change') session.increment('n')
  return { user: (await guard.check()) && guard.user }
}

process.env.HOST = '127.0.0.1'
await new IgnitorFactory().withCoreConfig().withCoreProviders().merge({ config, rcFileContents: { providers } })
  .create(new URL('./', import.meta.url))
  .tap((app) => app.starting(async () => {
    const router = await app.container.make('router')
    router.use([
      () => import('@adonisjs/session/session_middleware'),
      () => import('@adonisjs/auth/initialize_auth_middleware'),
    ])
    router.any('/:action?', page)
  }))
  .httpServer().start()
