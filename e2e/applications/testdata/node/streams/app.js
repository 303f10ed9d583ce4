// A BullMQ queue, its worker and its events, and socket.io with the streams adapter, at one Redis URL.
import { createServer } from 'node:http'
import { createAdapter } from '@socket.io/redis-streams-adapter'
import { Queue, QueueEvents, Worker } from 'bullmq'
import express from 'express'
import Redis from 'ioredis'
import { createClient } from 'redis'
import { Server } from 'socket.io'

// Both readers send "$" again after a timeout, and miss what is added in between, also over Redis.
const blockMs = 600_000

const connection = new Redis(process.env.REDIS_URL, { maxRetriesPerRequest: null })
const queue = new Queue('mail', { connection })
const events = new QueueEvents('mail', { connection, blockingTimeout: blockMs })
const worker = new Worker(
  'mail',
  async (job) => {
    if (job.attemptsMade + 1 < job.opts.attempts) throw new Error('try again')
    return `${job.name}, attempt ${job.attemptsMade + 1}`
  },
  { connection },
)
const seen = []
events.on('completed', ({ returnvalue }) => seen.push(returnvalue))
for (const part of [queue, events, worker]) part.on('error', (error) => seen.push(`error: ${error.message}`))

const app = express()
app.post('/jobs/:name', async (req, res) => {
  const options = { attempts: Number(req.query.attempts ?? 1), delay: Number(req.query.delay ?? 0) }
  const job = await queue.add(req.params.name, {}, options)
  res.send(await job.waitUntilFinished(events))
})
app.get('/events', (req, res) => res.send(seen.join('; ')))
app.post('/trim', async (req, res) => {
  await queue.trimEvents(0)
  res.json(await connection.xlen(queue.keys.events))
})

const server = createServer(app)
const io = new Server(server, {
  adapter: createAdapter(await createClient({ url: process.env.REDIS_URL }).connect(), { blockTimeInMs: blockMs }),
  connectionStateRecovery: { maxDisconnectionDuration: 600_000 },
  pingInterval: 600_000, // the test's client does not respond to pings
})
app.post('/news/:text', (req, res) => {
  io.emit('news', req.params.text)
  res.send('ok')
})

server.listen(process.env.PORT, '127.0.0.1', () => console.log('ready'))
