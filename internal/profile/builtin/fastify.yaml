name: fastify
title: Fastify with @fastify/session and @fastify/passport
keys: ["sess:{id:16+}"]
encodings: [json]
markers: [cookie, cookie.originalExpires]
user: [passport, passport.user]
anonymous: []
fresh_ids: true
timestamps: [cookie.expires, cookie.originalExpires]
