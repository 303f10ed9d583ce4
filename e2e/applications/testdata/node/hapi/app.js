import { Engine } from '@hapi/catbox-redis'
import Hapi from '@hapi/hapi'
import Yar from '@hapi/yar'

const { hostname, port, password } = new URL(process.env.REDIS_URL)
const server = Hapi.server({
  host: '127.0.0.1',
  port: process.env.PORT,
  cache: [{ provider: { constructor: Engine, options: { host: hostname, port, password: password || undefined } } }],
})
await server.register({
  plugin: Yar,
  options: { maxCookieSize: 0, cookieOptions: { password: 'not a secret in this example at all', isSecure: false } },
})

const page = (request) => ({ user: request.yar.get('user')?.id ?? null, n: request.yar.get('n') ?? 0 })
const post = (path, change) => ({
  method: 'POST',
  path,
  handler: (request) => {
    change(request.yar, request.query)
    return page(request)
  },
})

server.route([
  { method: 'GET', path: '/', handler: page },
  post('/change', (session) => session.set('n', (session.get('n') ?? 0) + 1)),
  post('/login', (session, query) => {
    session.reset() // a new id
    session.set('user', { id: query.user })
  }),
])
await server.start()
console.log('ready')
