"""Drives redis-py in Sentinel mode. See sentinel_test.go."""

import os
import sys

from redis import RedisError, Sentinel
from redis.backoff import NoBackoff
from redis.retry import Retry


def connect(addresses, key, mode):
    sentinels = [(host, int(port)) for host, port in (a.split(":") for a in addresses.split(","))]
    options, sentinel_options = {"password": key}, {}
    if mode == "password":
        sentinel_options = {"password": key}
    elif mode == "tuned":
        options["socket_timeout"] = 3
        sentinel_options = {"socket_timeout": 1, "socket_connect_timeout": 1, "retry": Retry(NoBackoff(), 0)}
    return Sentinel(sentinels, sentinel_kwargs=sentinel_options).master_for("hydrastore", **options)


for line in sys.stdin:
    command, *args = line.split()
    try:
        if command == "connect":
            client, response = connect(*args), "connected"
        else:
            response = client.info("server")["tcp_port"]
            client.set("redis-py", "1")
    except RedisError as e:
        response = f"error {e!r}"
    os.write(3, f"{response}\n".encode())
