name: koa
title: Koa with koa-session and koa-passport
keys: ["{id:uuid}"]
encodings: [json]
markers: [_maxAge|_session]
user: [passport.user]
anonymous: []
fresh_ids: true
timestamps: [_expire]
