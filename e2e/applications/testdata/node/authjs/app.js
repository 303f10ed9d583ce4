import { ExpressAuth, getSession } from '@auth/express'
import { UnstorageAdapter } from '@auth/unstorage-adapter'
import express from 'express'
import { createStorage } from 'unstorage'
import redisDriver from 'unstorage/drivers/redis'

// Users sign in by email. GET /link stands for the click on the link in the last message.
let link
const email = {
  id: 'email',
  type: 'email',
  name: 'Email',
  sendVerificationRequest: ({ url }) => {
    link = url
  },
}
const config = {
  secret: 'not a secret in this example',
  trustHost: true,
  basePath: '/auth',
  providers: [email],
  adapter: UnstorageAdapter(createStorage({ driver: redisDriver({ url: process.env.REDIS_URL }) })),
  session: { updateAge: 0 }, // every page saves the session
}

const app = express()
app.use('/auth', ExpressAuth(config))
app.get('/link', (request, response) => response.redirect(link))
app.get('/', async (request, response) => {
  const session = await getSession(request, config)
  response.json({ user: session?.user.email.split('@')[0] ?? null })
})
app.listen(process.env.PORT, '127.0.0.1', () => console.log('ready'))
