// Logs users in and out at examples/express, and verifies that the acknowledged results last.
//
//   node ledger.mjs load FILE     appends to the ledger until SIGTERM
//   node ledger.mjs verify FILE   exits with code 1 if a session differs from the ledger
//
// A line of the ledger is "login COOKIE" or "logout COOKIE" (acknowledged), "unknown COOKIE" (a logout was sent), or
// "failed REASON". The last line with a cookie determines its expected state.
import { appendFileSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

const [mode, file] = process.argv.slice(2)
const loadWorkers = 4
const loadPauseMs = 200 // limits the load to 20 logins a second
const verifyWorkers = 32
const openSessionsPerWorker = 20 // delays logouts, so that a session's login and logout can reach different pods

async function request(path, options) {
  const response = await fetch(`http://127.0.0.1:3000${path}`, { ...options, signal: AbortSignal.timeout(20_000) })
  const text = await response.text()
  if (!response.ok) throw new Error(`${path}: status ${response.status}`)
  return { text, cookie: response.headers.get('set-cookie')?.split(';')[0] }
}

const runWorkers = (count, work) => Promise.all(Array.from({ length: count }, work))

async function load() {
  let stopping = false
  process.on('SIGTERM', () => (stopping = true))
  const record = (state, text) => appendFileSync(file, `${state} ${text}\n`)
  await runWorkers(loadWorkers, async () => {
    const toLogOut = []
    for (let n = 0; !stopping; n++) {
      try {
        const body = new URLSearchParams({ user: 'ada', password: 'ada-password' })
        const login = await request('/login', { method: 'POST', body })
        record('login', login.cookie)
        if (n % 2 === 0) toLogOut.push(login.cookie)
        if (toLogOut.length > Math.random() * openSessionsPerWorker) {
          const cookie = toLogOut.shift()
          record('unknown', cookie)
          await request('/logout', { method: 'POST', headers: { cookie } })
          record('logout', cookie)
        }
      } catch (error) {
        record('failed', error.message)
      }
      await sleep(loadPauseMs)
    }
  })
}

// Retries errors, because the application may be reconnecting. A response is never retried.
async function isLoggedIn(cookie) {
  for (let attempt = 1; ; attempt++) {
    try {
      return (await request('/', { headers: { cookie } })).text.startsWith('user: ada,')
    } catch (error) {
      if (attempt === 30) throw error
      await sleep(1000)
    }
  }
}

async function verify() {
  const lines = readFileSync(file, 'utf8').trim().split('\n').map((line) => line.split(' '))
  const states = new Map(lines.filter(([state]) => state !== 'failed').map(([state, cookie]) => [cookie, state]))
  const pending = [...states].filter(([, state]) => state !== 'unknown')
  const checked = { login: 0, logout: 0 }
  const lost = { login: 0, logout: 0 }
  await runWorkers(verifyWorkers, async () => {
    while (pending.length > 0) {
      const [cookie, state] = pending.pop()
      checked[state]++
      if ((await isLoggedIn(cookie)) !== (state === 'login')) lost[state]++
    }
  })
  const failed = lines.filter(([state]) => state === 'failed').length
  console.log(`lost ${lost.login} of ${checked.login} logins and ${lost.logout} of ${checked.logout} logouts;`,
    `${failed} requests failed`)
  process.exitCode = lost.login + lost.logout > 0 || checked.login === 0 || checked.logout === 0 ? 1 : 0
}

await { load, verify }[mode]()
