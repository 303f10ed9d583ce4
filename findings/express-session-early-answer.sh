#!/usr/bin/env bash
# express-session 1.19.0 (with express 5.3.0): the browser has the answer before the session is saved.
#
# At the end of a request the library saves the session. It looks as if the answer waits for that: the last byte does.
# The status, the headers with the cookie and the rest of the page leave first.
# A browser follows a redirect when it has the headers. After a log-in its next request can overtake the save.
# The status cannot change any more either: if the store refuses the session, the log-in still looks like a success.
#
# Seen: a log-in that answers with a redirect.
#   store takes 1 s to save: the redirect arrives at once, and the page behind it finds nobody logged in
#   store refuses to save:      302 with a cookie and a complete body; only the server's error handler hears of it
# `req.session.save(callback)` before the redirect avoids both.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init -y > /dev/null
npm install --silent --no-audit --no-fund express@5.3.0 express-session@1.19.0

cat > main.js <<'JS'
const express = require('express')
const session = require('express-session')
const http = require('http')

// serve starts an application whose store saves in its own way.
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

// get resolves when the headers are there, as a browser does for a redirect; text() waits for the whole body.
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
  console.log(`slow store: ${login.status}, then "${early}"; after the last byte of the log-in "${late}"`)

  const full = await serve((write, done) => done(new Error('store is full')))
  const refused = await get(full, '/login')
  const body = await refused.text()
  const after = await (await get(full, '/', refused.cookie)).text()
  console.log(`refusing store: ${refused.status} "${body}", cookie: ${refused.cookie !== ''}, then "${after}";`,
    `error handler: ${full.app.errors}`)

  const same = login.status === 302 && early === 'nobody' && late === 'ann' &&
    refused.status === 302 && body.endsWith('/') && refused.cookie !== '' && after === 'nobody' &&
    full.app.errors.length === 1
  if (!same) console.log('CHANGED: this is not what was seen')
  process.exit(same ? 0 : 1)
}
main()
JS
node main.js
