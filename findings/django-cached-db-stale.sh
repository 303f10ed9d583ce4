#!/usr/bin/env bash
# Django 5.2.20 with pymemcache 4.0.0 (Memcached 1.6.18): a cache outage during one request loses its changes.
#
# The cached_db session engine writes to the database and the cache, and reads the cache first. It is meant to preserve
# sessions when the cache fails. If only the cache write fails, the cache keeps the stale session and serves it after
# the outage. The next change then overwrites the newer session in the database with the stale one. `ignore_exc`, from
# the example in Django's manual, makes an unreachable cache look empty.
#
# Observed: three processes each add an article to one cart. The cache is unreachable during the second.
#   bread, milk, eggs: the database has [bread], then [bread, milk], then [bread, eggs]
#
# Needs: Debian 12 on amd64.
set -euo pipefail
workdir=$(mktemp -d)
server=
trap '[[ -z $server ]] || { kill "$server"; wait "$server" || true; }; rm -rf "$workdir"' EXIT
cd "$workdir"
apt-get download -qq memcached=1.6.18-1+deb12u1 libevent-2.1-7 libsasl2-2 2> /dev/null
for package in *.deb; do dpkg -x "$package" .; done
LD_LIBRARY_PATH=$workdir/usr/lib/x86_64-linux-gnu usr/bin/memcached -u "$(id -un)" -s "$workdir/memcached.sock" &
server=$!
python3 -m venv python
python/bin/pip install --quiet --disable-pip-version-check django==5.2.20 pymemcache==4.0.0
until [[ -S memcached.sock ]]; do sleep 0.1; done

cat > request.py <<'PYTHON'
"""request.py ARTICLE: puts an article into the cart of one user and prints the cart stored in the database."""
import pathlib, sys

import django
from django.conf import settings
from django.core.management import call_command

workdir = pathlib.Path.cwd()
settings.configure(
    SECRET_KEY="example",
    INSTALLED_APPS=["django.contrib.sessions"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": workdir / "database"}},
    CACHES={"default": {
        "BACKEND": "django.core.cache.backends.memcached.PyMemcacheCache",
        "LOCATION": f"unix:{workdir}/memcached.sock",
        "OPTIONS": {"ignore_exc": True},
    }},
)
django.setup()
call_command("migrate", verbosity=0)

from django.contrib.sessions.backends import cached_db, db

cookie = workdir / "cookie"
session = cached_db.SessionStore(cookie.read_text() if cookie.exists() else None)
session["cart"] = session.get("cart", []) + [sys.argv[1]]
session.save()
cookie.write_text(session.session_key)
print(*db.SessionStore(session.session_key)["cart"])
PYTHON

first=$(python/bin/python request.py bread)
mv memcached.sock away.sock
second=$(python/bin/python request.py milk)
mv away.sock memcached.sock
third=$(python/bin/python request.py eggs)
echo "carts in the database: [$first], without the cache [$second], with the cache again [$third]"
if [[ $first != bread || $second != 'bread milk' || $third != 'bread eggs' ]]; then
    echo 'CHANGED: this is not what was seen'
    exit 1
fi
