name: pyramid
title: Pyramid with pyramid_session_redis
keys: ["{id:64}"]
encodings: [pickle]
markers: [m, c, v]
user: ["m.[auth.userid]"]
