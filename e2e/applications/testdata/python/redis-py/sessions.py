"""Sessions by hand over redis-py, after the pattern that Redis documents: a session is a hash with an expiry."""

import secrets
import time


class Sessions:
    def __init__(self, redis, seconds, prefix="session:"):
        self.redis = redis
        self.seconds = seconds
        self.prefix = prefix

    def create(self, **fields):
        """Stores a new session and returns its id."""
        id = secrets.token_urlsafe(32)
        now = int(time.time())
        with self.redis.pipeline() as batch:
            batch.hset(self.prefix + id, mapping={**fields, "created_at": now, "last_accessed_at": now})
            batch.expire(self.prefix + id, self.seconds)
            batch.execute()
        return id

    def load(self, id):
        """Returns the fields of an active session and extends it, or returns None."""
        if not id or not self.redis.exists(self.prefix + id):
            return None
        with self.redis.pipeline() as batch:
            batch.hset(self.prefix + id, "last_accessed_at", int(time.time()))
            batch.expire(self.prefix + id, self.seconds)
            batch.hgetall(self.prefix + id)
            return batch.execute()[-1]

    def increment(self, id, field):
        """Adds one to a field of an active session and returns the sum, or returns None."""
        if not id or not self.redis.exists(self.prefix + id):
            return None
        with self.redis.pipeline() as batch:
            batch.hincrby(self.prefix + id, field, 1)
            batch.expire(self.prefix + id, self.seconds)
            return batch.execute()[0]

    def delete(self, id):
        self.redis.delete(self.prefix + id)

    def keys(self):
        return list(self.redis.scan_iter(self.prefix + "*"))
