#!/usr/bin/env bash
# nginx 1.22.1: two bytes in the answer of an auth_request endpoint turn off the reuse of its connections.
#
# With `auth_request`, nginx asks another server before each request whether it may pass.
# The settings for reusing connections to that server (`keepalive` and so on) are in place, and they work,
# as long as the answer has no body. nginx throws the body away unread, and the connection with it.
# An endpoint that says "ok" costs a new connection for each request; over TLS that is a handshake for each request.
#
# Seen: 20 requests one after the other, all answered with 200.
#   endpoint answers 200 with Content-Length: 0:    1 connection
#   endpoint answers 200 with the 2-byte body "ok": 20 connections
#
# Needs: Debian 12 on amd64.
set -euo pipefail
folder=$(mktemp -d)
trap 'kill "$(cat "$folder/nginx.pid")" 2> /dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
chmod 755 .
apt-get download -qq nginx=1.22.1-9+deb12u12 2> /dev/null
dpkg -x nginx_*.deb .

cat > main.py <<'PYTHON'
import http.client, http.server, pathlib, socket, subprocess, sys, threading, time

folder = pathlib.Path.cwd()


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

(folder / "page").write_text("page")
(folder / "nginx.conf").write_text(f"""
pid {folder}/nginx.pid;
error_log {folder}/error.log;
worker_processes 1;
events {{}}
http {{
    access_log off;
    client_body_temp_path {folder}/t1; proxy_temp_path {folder}/t2; fastcgi_temp_path {folder}/t3;
    uwsgi_temp_path {folder}/t4; scgi_temp_path {folder}/t5;
    upstream endpoint {{ server 127.0.0.1:{endpoint.server_port}; keepalive 8; }}
    server {{
        listen 127.0.0.1:{port};
        root {folder};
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
subprocess.run([folder / "usr/sbin/nginx", "-c", folder / "nginx.conf"], check=True)


def connections(body):
    """Counts the connections for 20 requests whose check is answered with that body."""
    Endpoint.body, Endpoint.connections = body, 0
    for _ in range(20):
        client = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
        client.request("GET", "/page")
        answer = client.getresponse()
        assert (answer.status, answer.read()) == (200, b"page"), answer.status
        client.close()
    return Endpoint.connections


two, empty = connections(b"ok"), connections(b"")
print(f"20 checks: {empty} connections with an empty answer, {two} with a body of 2 bytes")
if (empty, two) != (1, 20):
    sys.exit("CHANGED: this is not what was seen")
PYTHON
python3 main.py
