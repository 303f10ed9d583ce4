#!/usr/bin/env bash
# PySyncObj 0.3.17, a Raft library: one server with a wrong clock releases the locks of all others.
#
# ReplLockManager provides replicated locks. A lock expires when its holder has been silent for autoUnlockTime, and the
# library renews it for a healthy holder. Each renewal carries the sender's clock and removes every lock that has
# expired by that clock. Servers without locks send renewals too, so one clock that is ahead by more than autoUnlockTime
# releases all locks.
#
# Observed: autoUnlockTime is 5 seconds. One server holds a lock, and another one requests it repeatedly.
#   for 10 seconds: the other one does not get it
#   a third server joins, which requests no lock and whose clock is a minute ahead: the other one gets the lock
# The first server continues working and is not notified, unless it calls isAcquired before each step.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"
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
    """Requests the lock for that duration and reports whether the server got it."""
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
    os._exit(0 if same else 1)  # the library's threads would keep running


third(sys.argv[1:]) if len(sys.argv) > 1 else main()
PYTHON
python/bin/python main.py
