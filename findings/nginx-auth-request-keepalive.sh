#!/usr/bin/env bash
# nginx 1.22.1: a two-byte body in an auth_request response disables connection reuse.
#
# With `auth_request`, nginx sends a subrequest to authorize each request. `keepalive` and the related settings work
# only while the response has no body. nginx discards a body unread and closes the connection. An endpoint that returns
# "ok" therefore costs a new connection, and with TLS a handshake, for each request.
#
# Observed: 20 sequential requests, all with status 200.
#   endpoint returns 200 with Content-Length: 0:    1 connection
#   endpoint returns 200 with the 2-byte body "ok": 20 connections
#
# Needs: Debian 12 on amd64.
set -euo pipefail
workdir=$(mktemp -d)
trap 'kill "$(cat "$workdir/nginx.pid")" 2> /dev/null || true; rm -rf "$workdir"' EXIT
cd "$workdir"
chmod 755 .
apt-get download -qq nginx=1.22.1-9+deb12u12 2> /dev/null
dpkg -x nginx_*.deb .

cat > main.py <<'PYTHON'
import http.client, http.server, pathlib, socket, subprocess, sys, threading, time

workdir = pathlib.Path.cwd()


class Endpoint(http.server.BaseHTTPRequestHandler):
    """Lets everybody in and counts the connections that nginx opens."""
    protocol_version = "HTTP/1.1"
    connections = 0
    body = b""

    def setup(self):
        super().setup()
        Endpoint.connections += 1

    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", str(len(self.body)))
        self.end_headers()
        self.wfile.write(self.body)

    def log_message(self, *args):
        pass


endpoint = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Endpoint)
threading.Thread(target=endpoint.serve_forever, daemon=True).start()
with socket.socket() as free:
    free.bind(("127.0.0.1", 0))
    port = free.getsockname()[1]

(workdir / "page").write_text("page")
(workdir / "nginx.conf").write_text(f"""
pid {workdir}/nginx.pid;
error_log {workdir}/error.log;
worker_processes 1;
events {{}}
http {{
    access_log off;
    client_body_temp_path {workdir}/t1; proxy_temp_path {workdir}/t2; fastcgi_temp_path {workdir}/t3;
    uwsgi_temp_path {workdir}/t4; scgi_temp_path {workdir}/t5;
    upstream endpoint {{ server 127.0.0.1:{endpoint.server_port}; keepalive 8; }}
    server {{
        listen 127.0.0.1:{port};
        root {workdir};
        location / {{ auth_request /auth; }}
        location = /auth {{
            internal;
            proxy_pass http://endpoint;
            proxy_http_version 1.1;
            proxy_set_header Connection "";
        }}
    }}
}}
""")
subprocess.run([workdir / "usr/sbin/nginx", "-c", workdir / "nginx.conf"], check=True)


def connections(body):
    """Counts the connections for 20 requests whose subrequest returns that body."""
    Endpoint.body, Endpoint.connections = body, 0
    for _ in range(20):
        client = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
        client.request("GET", "/page")
        response = client.getresponse()
        assert (response.status, response.read()) == (200, b"page"), response.status
        client.close()
    return Endpoint.connections


two, empty = connections(b"ok"), connections(b"")
print(f"20 checks: {empty} connections with an empty response, {two} with a body of 2 bytes")
if (empty, two) != (1, 20):
    sys.exit("CHANGED: this is not what was seen")
PYTHON
python3 main.py
