// Replaces createClient of node-redis with a client that finds a node through the Sentinels of the chart's pods.
import { createSentinel } from 'redis'

export function createClient({ url }) {
  const socket = { tls: true }
  return createSentinel({
    name: 'hydrastore',
    sentinelRootNodes: [0, 1, 2].map((n) => ({
      host: `hydrastore-${n}.hydrastore-peers.default.svc.cluster.local`,
      port: 26379,
    })),
    nodeClientOptions: { password: new URL(url).password, socket },
    sentinelClientOptions: { socket },
  })
}
