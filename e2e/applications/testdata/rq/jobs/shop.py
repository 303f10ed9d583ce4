"""An RQ worker, and a server at which POST /sqrt/N runs a job and waits for its result."""

import os
import subprocess
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from redis import Redis
from rq import Queue

url = os.environ["REDIS_URL"]
queue = Queue(connection=Redis.from_url(url))


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        job = queue.enqueue("math.sqrt", int(self.path.removeprefix("/sqrt/")))
        result = job.latest_result(timeout=120)  # XREAD BLOCK
        stored = len(job.results())  # XREVRANGE
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{result.type.name} {result.return_value}, {stored} stored".encode())


subprocess.Popen([sys.executable, "-m", "rq.cli", "worker"], env={**os.environ, "RQ_REDIS_URL": url})
server = ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler)
print("ready", flush=True)
server.serve_forever()
