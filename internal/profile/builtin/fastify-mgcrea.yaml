name: fastify-mgcrea
title: Fastify with @mgcrea/fastify-session
keys: ["sess:{id:16+}"]
type: hash
nested: {data: [json]}
markers: [data, expiry]
user: [data.passport, data.passport.user]
fresh_ids: true
