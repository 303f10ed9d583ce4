// Drives ioredis or node-redis in Sentinel mode, with the packages of the working directory. See sentinel_test.go.
import { writeSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'

const require = createRequire(`${process.cwd()}/`)
const name = 'hydrastore'

const libraries = {
  async ioredis (sentinels, password, mode) {
    const Redis = require('ioredis')
    const client = new Redis({
      sentinels, name, password,
      ...mode === 'password' && { sentinelPassword: password },
      ...mode === 'tuned' && { socketTimeout: 3000, sentinelCommandTimeout: 1000, connectTimeout: 1000 }
    })
    client.on('error', console.error)
    return { client, close: () => client.disconnect() }
  },
  async 'node-redis' (sentinelRootNodes, password, mode) {
    const client = require('redis').createSentinel({
      sentinelRootNodes, name, nodeClientOptions: { password },
      ...mode === 'password' && { sentinelClientOptions: { password } }
    })
    client.on('error', console.error)
    await client.connect()
    return { client, close: () => client.destroy() }
  }
}

let connection

async function execute (command, addresses, key, mode) {
  if (command === 'connect') {
    await connection?.close()
    connection = undefined
    const sentinels = addresses.split(',').map(a => a.split(':')).map(([host, port]) => ({ host, port: Number(port) }))
    connection = await libraries[process.argv[2]](sentinels, key, mode)
    return 'connected'
  }
  const info = await connection.client.info('server')
  await connection.client.set(process.argv[2], '1')
  return info.match(/tcp_port:(\d+)/)[1]
}

for await (const line of createInterface({ input: process.stdin })) {
  writeSync(3, await execute(...line.split(' ')).catch(e => `error ${e}`.replaceAll('\n', ' ')) + '\n')
}
