#!/usr/bin/env bash
# HAProxy 2.6.12 (Debian 12): a range of source ports is ignored with the wildcard address.
#
# `source ADDRESS:LOW-HIGH` makes HAProxy choose the ports of its connections to a server. A configuration that must
# work on any host has to name the address 0.0.0.0. HAProxy accepts that without a warning, but leaves the choice of the
# port to the kernel.
#
# Observed, for five connections with each address and the range 9901-9910:
#   127.0.0.1: 5 from the range
#   0.0.0.0: 0 from the range
#
# Needs: Debian 12 on amd64, with the default range of ephemeral ports.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"
apt-get download -qq haproxy=2.6.12-1+deb12u4 liblua5.3-0 libopentracing-c-wrapper0 libopentracing1 2> /dev/null
for package in *.deb; do dpkg -x "$package" .; done

cat > count.py <<'PYTHON'
"""count.py ADDRESS: prints how many of five connections through HAProxy come from its range of source ports."""
import os, socket, subprocess, sys

server, front = socket.create_server(("127.0.0.1", 0)), socket.create_server(("127.0.0.1", 0))
server.settimeout(10)
with open("haproxy.cfg", "w") as config:
    config.write(f"""
listen proxy
    bind fd@{front.fileno()}
    timeout connect 5s
    timeout client 5s
    timeout server 5s
    server only 127.0.0.1:{server.getsockname()[1]} source {sys.argv[1]}:9901-9910
""")
environment = {**os.environ, "LD_LIBRARY_PATH": "usr/lib/x86_64-linux-gnu"}
proxy = subprocess.Popen(["usr/sbin/haproxy", "-db", "-f", "haproxy.cfg"], pass_fds=[front.fileno()], env=environment)
try:
    clients = [socket.create_connection(front.getsockname()) for _ in range(5)]
    print(sum(9901 <= server.accept()[1][1] <= 9910 for _ in clients))
finally:
    proxy.terminate()
    proxy.wait()
PYTHON

specific=$(python3 count.py 127.0.0.1)
wildcard=$(python3 count.py 0.0.0.0)
echo "127.0.0.1: $specific from the range"
echo "0.0.0.0: $wildcard from the range"
if [[ $specific != 5 || $wildcard != 0 ]]; then
    echo 'CHANGED: this is not what was seen'
    exit 1
fi
