#!/usr/bin/env bash
# PySyncObj 0.3.17, a Raft library: one server with a wrong clock takes away the locks of all others.
#
# ReplLockManager gives out locks that all servers agree on. A lock ends when its holder has been silent for
# autoUnlockTime. Until then the library renews it, and a healthy holder keeps it for as long as it wants.
# Each renewal carries the time of the server that sends it, and it also removes every lock that looks old at that time.
# Servers that hold no lock send renewals too. So it is enough that one of them is ahead by more than autoUnlockTime.
#
# Seen: autoUnlockTime is 5 seconds. One server holds a lock, and another one asks for it again and again.
#   for 10 seconds: the other one does not get it
#   a third server joins, which never asks for a lock and whose clock is a minute ahead: the other one gets the lock
# The first one is still at work then. Nothing tells it, unless it asks isAcquired before each step.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m venv python
python/bin/pip install --quiet --disable-pip-version-check pysyncobj==0.3.17

cat > main.py <<'PYTHON'
import os, socket, subprocess, sys, time

from pysyncobj import SyncObj, SyncObjConf
from pysyncobj.batteries import ReplLockManager


def start(address, others):
    """Starts a server and returns it with its locks."""
    locks = ReplLockManager(autoUnlockTime=5)
    return SyncObj(address, others, consumers=[locks], conf=SyncObjConf(autoTick=True)), locks


def third(addresses):
    """Is the third server. It does nothing but take part, with a wrong clock."""
    right = time.time
    time.time = lambda: right() + 60
    running = start(addresses[2], addresses[:2])
    time.sleep(60)


def gets_lock(locks, seconds):
    """Asks for the lock for that time and reports whether the server got it."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if locks.tryAcquire("job", sync=True, timeout=10):
            return True
        time.sleep(0.1)
    return False


def main():
    free = [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]
    addresses = ["127.0.0.1:%d" % listener.getsockname()[1] for listener in free]
    for listener in free:
        listener.close()
    first, holder = start(addresses[0], addresses[1:])
    second, other = start(addresses[1], addresses[::2])
    while not (first.isReady() and second.isReady()):
        time.sleep(0.1)
    held, before = gets_lock(holder, 10), gets_lock(other, 10)
    joined = subprocess.Popen([sys.executable, __file__, *addresses])
    after = gets_lock(other, 20)
    joined.kill()
    print(f"the first server has the lock: {held}; the other gets it: {before}; when the third has joined: {after}")
    same = (held, before, after) == (True, False, True)
    if not same:
        print("CHANGED: this is not what was seen")
    sys.stdout.flush()
    os._exit(0 if same else 1)  # the library's threads would go on


third(sys.argv[1:]) if len(sys.argv) > 1 else main()
PYTHON
python/bin/python main.py
