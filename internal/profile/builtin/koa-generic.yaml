name: koa-generic
title: Koa with koa-generic-session and koa-passport
keys: ["koa:sess:{id:16+}"]
encodings: [json]
markers: [cookie, cookie.overwrite|signed]
user: [passport.user]
anonymous: []
fresh_ids: true
