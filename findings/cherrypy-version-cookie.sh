#!/usr/bin/env bash
# CherryPy 18.10.0 (Python 3.11): a visitor who has a cookie named `version` cannot log in.
#
# Any script of the site can set a cookie, for example a banner that remembers which version of it was closed.
# CherryPy reads cookies with http.cookies of Python's standard library. That module knows `version`, `path`, `domain`,
# `expires`, `secure` and `comment` as attributes of a cookie. An attribute before any cookie makes it drop the header.
# So all other cookies are gone, the session's too, and no error says so.
# Browsers send older cookies first, so a session cookie that is older than the other one still works.
#
# Seen: two browsers log in, and each asks for a page.
#   cookies `banner` and session_id:  ann
#   cookies `version` and session_id: nobody, however often ann logs in
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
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
    """Closes a banner that sets the cookie of that name, logs in twice, and returns the user after each log-in."""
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
