name: express
title: Express or NestJS with express-session and passport
keys: ["sess:{id:16+}"]
ambiguous_keys: ["session:{id:32}"]
encodings: [json]
markers: [cookie]
user: [passport.user]
anonymous: [] # passport accepts the id 0
fresh_ids: true
timestamps: [cookie.expires]
