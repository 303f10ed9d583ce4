name: fastapi-users
title: FastAPI Users with the Redis strategy
keys: ["fastapi_users_token:{id:43}"]
encodings: [text]
user: [.]
fresh_ids: true
