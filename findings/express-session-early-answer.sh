#!/usr/bin/env bash
# express-session 1.19.0 (with express 5.3.0): the browser receives the response before the session is saved.
#
# The library saves the session at the end of a request, but holds back only the last byte of the response. The status,
# the headers with the cookie and the rest of the body are sent first. A browser follows a redirect as soon as it has
# the headers, so its first request after a login can overtake the save. The status cannot change either: if the store
# rejects the session, the login still appears to succeed.
#
# Observed: a login that responds with a redirect.
#   store takes 1 s to save: the redirect arrives at once, and the next page finds no user
#   store rejects the save:  302 with a cookie and a complete body; only the server's error handler is notified
# `req.session.save(callback)` before the redirect avoids both.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"
npm init -y > /dev/null
npm install --silent --no-audit --no-fund express@5.3.0 express-session@1.19.0

cat > main.js <<'JS'
const express = require('express')
const session = require('express-session')
const http = require('http')

// serve starts an application whose store uses the given save function.
function serve(save) {
  const app = express()
  const store = new session.MemoryStore()
  const set = store.set.bind(store)
  store.set = (id, value, done) => save(() => set(id, value, done), done)
  app.use(session({ store, secret: 'example', resave: false, saveUninitialized: false }))
  app.get('/login', (req, res) => { req.session.user = 'ann'; res.redirect('/') })
  app.get('/', (req, res) => res.send(req.session.user || 'nobody'))
  app.errors = []
  app.use((err, req, res, next) => app.errors.push(err.message))
  return new Promise(ready => { const server = app.listen(0, '127.0.0.1', () => ready({ app, server })) })
}

// get resolves when the headers arrive, as a browser does for a redirect; text() waits for the whole body.
function get({ server }, path, cookie = '') {
  return new Promise((resolve, reject) => {
    const options = { host: '127.0.0.1', port: server.address().port, path, headers: { cookie }, agent: false }
    http.get(options, res => {
      let body = ''
      res.on('data', part => { body += part })
      const end = new Promise(done => res.on('end', () => done(body)))
      resolve({ status: res.statusCode, cookie: (res.headers['set-cookie'] || [''])[0].split(';')[0], text: () => end })
    }).on('error', reject)
  })
}

async function main() {
  const slow = await serve(write => setTimeout(write, 1000))
  const login = await get(slow, '/login')
  const early = await (await get(slow, '/', login.cookie)).text()
  await login.text()
  const late = await (await get(slow, '/', login.cookie)).text()
  console.log(`slow store: ${login.status}, then "${early}"; after the last byte of the login "${late}"`)

  const full = await serve((write, done) => done(new Error('store is full')))
  const rejected = await get(full, '/login')
  const body = await rejected.text()
  const after = await (await get(full, '/', rejected.cookie)).text()
  console.log(`failing store: ${rejected.status} "${body}", cookie: ${rejected.cookie !== ''}, then "${after}";`,
    `error handler: ${full.app.errors}`)

  const same = login.status === 302 && early === 'nobody' && late === 'ann' &&
    rejected.status === 302 && body.endsWith('/') && rejected.cookie !== '' && after === 'nobody' &&
    full.app.errors.length === 1
  if (!same) console.log('CHANGED: this is not what was seen')
  process.exit(same ? 0 : 1)
}
main()
JS
node main.js
