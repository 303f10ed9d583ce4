#!/usr/bin/env bash
# Django 5.2.20 with pymemcache 4.0.0 (Memcached 1.6.18): a cache that is away for one request loses what it changed.
#
# The session engine cached_db writes each session to the database and to the cache, and reads the cache first.
# Its point is that the database keeps the sessions when the cache fails.
# If only the write to the cache fails, the cache still has the older session. It is read again when the cache is back.
# The next change then writes that older session over the newer one in the database. Nobody compares the two.
# `ignore_exc`, from the example in Django's manual, makes a cache that does not answer look empty.
#
# Seen: one visitor, and each article is put into the cart by its own process. The cache is away during the second.
#   bread, milk, eggs: the database has [bread], then [bread, milk], then [bread, eggs]
#
# Needs: Debian 12 on amd64.
set -euo pipefail
folder=$(mktemp -d)
server=
trap '[[ -z $server ]] || { kill "$server"; wait "$server" || true; }; rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -qq memcached=1.6.18-1+deb12u1 libevent-2.1-7 libsasl2-2 2> /dev/null
for package in *.deb; do dpkg -x "$package" .; done
LD_LIBRARY_PATH=$folder/usr/lib/x86_64-linux-gnu usr/bin/memcached -u "$(id -un)" -s "$folder/memcached.sock" &
server=$!
python3 -m venv python
python/bin/pip install --quiet --disable-pip-version-check django==5.2.20 pymemcache==4.0.0
until [[ -S memcached.sock ]]; do sleep 0.1; done

cat > request.py <<'PYTHON'
"""request.py ARTICLE: puts an article into the cart of one visitor and prints the cart that the database has then."""
import pathlib, sys

import django
from django.conf import settings
from django.core.management import call_command

folder = pathlib.Path.cwd()
settings.configure(
    SECRET_KEY="example",
    INSTALLED_APPS=["django.contrib.sessions"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": folder / "database"}},
    CACHES={"default": {
        "BACKEND": "django.core.cache.backends.memcached.PyMemcacheCache",
        "LOCATION": f"unix:{folder}/memcached.sock",
        "OPTIONS": {"ignore_exc": True},
    }},
)
django.setup()
call_command("migrate", verbosity=0)

from django.contrib.sessions.backends import cached_db, db

cookie = folder / "cookie"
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
