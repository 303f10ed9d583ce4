#!/usr/bin/env bash
# CherryPy 18.10.0 (Python 3.11): a user with a cookie named `version` cannot log in.
#
# Any script on a site can set such a cookie, for example a banner that records which version was dismissed. CherryPy
# parses cookies with Python's http.cookies, which treats `version`, `path`, `domain`, `expires`, `secure` and `comment`
# as cookie attributes. If an attribute precedes the first cookie, it silently drops the whole header, including the
# session cookie. Browsers send older cookies first, so an older session cookie still works.
#
# Observed: two browsers log in, and each requests a page.
#   cookies `banner` and session_id:  ann
#   cookies `version` and session_id: no user, however often ann logs in
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"
python3 -m venv python
python/bin/pip install --quiet --disable-pip-version-check cherrypy==18.10.0

cat > main.py <<'PYTHON'
import http.cookiejar, sys, threading, urllib.request, wsgiref.simple_server

import cherrypy


class Site:
    @cherrypy.expose
    def banner(self, name):
        cherrypy.response.headers["Set-Cookie"] = f"{name}=2; Path=/"

    @cherrypy.expose
    def login(self):
        cherrypy.session["user"] = "ann"

    @cherrypy.expose
    def index(self):
        return cherrypy.session.get("user", "nobody")


class Quiet(wsgiref.simple_server.WSGIRequestHandler):
    def log_message(self, *args):
        pass


cherrypy.config.update({"environment": "embedded", "log.screen": False})
site = cherrypy.tree.mount(Site(), "/", {"/": {"tools.sessions.on": True}, "/banner": {"tools.sessions.on": False}})
server = wsgiref.simple_server.make_server("127.0.0.1", 0, site, handler_class=Quiet)
threading.Thread(target=server.serve_forever, daemon=True).start()


def visit(banner):
    """Closes a banner that sets the cookie of that name, logs in twice, and returns the user after each login."""
    cookies = http.cookiejar.CookieJar()
    browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(cookies))
    get = lambda path: browser.open(f"http://127.0.0.1:{server.server_port}{path}", timeout=10).read().decode()
    get(f"/banner?name={banner}")
    users = []
    for _ in range(2):
        get("/login")
        users.append(get("/"))
    print(f"cookies {[cookie.name for cookie in cookies]}: {users}")
    return users


if (visit("banner"), visit("version")) != (["ann", "ann"], ["nobody", "nobody"]):
    sys.exit("CHANGED: this is not what was seen")
PYTHON
python/bin/python main.py
