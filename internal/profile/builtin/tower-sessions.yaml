name: tower-sessions
title: tower-sessions with axum-login
untested: true
keys: ["{id:22}"]
encodings: [msgpack]
user: ["1|data.[axum-login.data].user_id"]
