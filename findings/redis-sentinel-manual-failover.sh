#!/usr/bin/env bash
# Redis 8.8.0: on a healthy master with two replicas, SENTINEL FAILOVER loses writes that WAIT 1 has confirmed. A
# failover after SHUTDOWN of the master loses none. Needs Python 3.
#
# Sentinel promotes one replica without pausing the master. Until it reconfigures the other replica, that one keeps
# confirming the old master's writes. So the planned failover is the less safe of the two.
#
# Observed, with one client that repeats INCR and WAIT 1:
#   SENTINEL FAILOVER: 4,492 to 6,298 confirmed writes are lost, in three runs
#   SHUTDOWN: no confirmed write is lost
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
micromamba create --quiet --yes --prefix "$directory/redis" --override-channels --channel conda-forge redis-server=8.8.0

cat >failover.py <<'PYTHON'
import pathlib, socket, subprocess, sys, tempfile, threading, time

def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]

def cli(port, *words):
    return subprocess.run(["redis/bin/redis-cli", "-p", str(port), *words], capture_output=True, text=True).stdout

def eventually(condition):
    deadline = time.monotonic() + 60
    while not condition():
        if time.monotonic() > deadline:
            sys.exit("timed out")
        time.sleep(0.1)

def start(port, settings, *flags):
    directory = pathlib.Path(tempfile.mkdtemp(dir=".")).resolve()
    (directory / "conf").write_text(f"port {port}\nbind 127.0.0.1\ndir {directory}\n{settings}\n")
    return subprocess.Popen(["redis/bin/redis-server", directory / "conf", *flags], stdout=subprocess.DEVNULL)

def write_while_confirmed(port, confirmed):
    with socket.create_connection(("127.0.0.1", port)) as connection, connection.makefile() as replies:
        try:
            while True:
                connection.sendall(b"INCR counter\r\nWAIT 1 1000\r\n")
                value, replicas = replies.readline(), replies.readline()
                if not value.startswith(":") or replicas.strip() not in (":1", ":2"):
                    return
                confirmed.append(int(value[1:]))
        except OSError:
            return

master, first, second, sentinel = (free_port() for _ in range(4))
servers = [start(master, "save ''\nrepl-diskless-sync-delay 0")]
try:
    servers += [start(port, f"save ''\nreplicaof 127.0.0.1 {master}") for port in (first, second)]
    eventually(lambda: cli(master, "INFO", "replication").count("state=online") == 2)
    monitor = f"sentinel monitor m 127.0.0.1 {master} 1\nsentinel down-after-milliseconds m 2000"
    servers.append(start(sentinel, monitor, "--sentinel"))
    eventually(lambda: cli(sentinel, "SENTINEL", "REPLICAS", "m").count("master-link-status\nok") == 2)

    confirmed = []
    writer = threading.Thread(target=write_while_confirmed, args=(master, confirmed), daemon=True)
    writer.start()
    eventually(lambda: len(confirmed) > 100)
    if sys.argv[1] == "SHUTDOWN":
        cli(master, "SHUTDOWN")
    else:
        cli(sentinel, "SENTINEL", "FAILOVER", "m")
    current = lambda: int(cli(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "m").split()[1])
    eventually(lambda: current() != master and not writer.is_alive())
    lost = max(0, confirmed[-1] - int(cli(current(), "GET", "counter")))
    print(f"{sys.argv[1]}: {lost} of {len(confirmed)} confirmed writes are lost", file=sys.stderr)
    print("lost" if lost else "kept")
finally:
    for server in servers:
        server.kill()
        server.wait()
PYTHON

seen="$(python3 failover.py "SENTINEL FAILOVER") $(python3 failover.py SHUTDOWN)"
if [[ $seen != "lost kept" ]]; then
    echo "CHANGED: this is not what was seen: $seen" >&2
    exit 1
fi
