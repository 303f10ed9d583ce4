#!/usr/bin/env bash
# Gitea 1.25.5: the OpenID Connect UserInfo endpoint answers a disabled user with status 200 and a web page.
#
# An admin sets "Disable Sign-In" for a user who has authorized a client. The client then calls the UserInfo endpoint
# with the user's access token, and asks for JSON.
#
# Expected: status 401 or 403 (OpenID Connect Core 1.0, section 5.3.3).
# Actual:   status 200 with an HTML page in place of the claims. A client sees a malformed response, and cannot tell the
#           refusal from an outage.
#
# Needs micromamba, git and Python 3.
set -euo pipefail
dir=$(mktemp -d)
server=
trap '[[ -z $server ]] || { kill -9 "$server"; wait "$server" 2>/dev/null || true; }; rm -rf "$dir"' EXIT
micromamba create --quiet --yes --prefix "$dir/env" --override-channels --channel conda-forge gitea=1.25.5
port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
cat >"$dir/app.ini" <<END
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = $port
ROOT_URL = http://127.0.0.1:$port/
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[oauth2]
JWT_SIGNING_ALGORITHM = ES256
END
gitea=(env HOME="$dir" "$dir/env/bin/gitea" --work-path "$dir" --config "$dir/app.ini")
{
    "${gitea[@]}" migrate
    for name in root ann; do
        "${gitea[@]}" admin user create --username $name --password only-for-tests --email $name@example.org \
            --must-change-password=false --admin="$([[ $name == root ]] && echo true || echo false)"
    done
} >"$dir/log" 2>&1
"${gitea[@]}" web >>"$dir/log" 2>&1 &
server=$!

python3 - "http://127.0.0.1:$port" <<'END'
import base64, json, re, sys, time
from urllib.parse import parse_qs, urlencode, urlsplit
from urllib.request import HTTPCookieProcessor, Request, build_opener, urlopen

origin = sys.argv[1]
callback = origin + "/api/v1/version"  # any page that exists
for _ in range(600):
    try:
        urlopen(callback)
        break
    except OSError:
        time.sleep(0.2)

def as_admin(method, path, body):
    headers = {"Authorization": "Basic " + base64.b64encode(b"root:only-for-tests").decode(),
               "Content-Type": "application/json"}
    return json.load(urlopen(Request(origin + "/api/v1" + path, json.dumps(body).encode(), headers, method=method)))

def submit(page, path, **values):
    hidden = dict(re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', page.read().decode()))
    return browser.open(origin + path, urlencode(hidden | values).encode())

def user_info():
    headers = {"Authorization": "Bearer " + token, "Accept": "application/json"}
    response = urlopen(Request(origin + "/login/oauth/userinfo", headers=headers))
    return response.status, response.headers.get_content_type()

client = as_admin("POST", "/user/applications/oauth2",
                  {"name": "client", "confidential_client": True, "redirect_uris": [callback]})
common = {"client_id": client["client_id"], "redirect_uri": callback}
browser = build_opener(HTTPCookieProcessor())
submit(browser.open(origin + "/user/login"), "/user/login", user_name="ann", password="only-for-tests")
query = urlencode(common | {"response_type": "code", "scope": "openid", "state": "1"})
granted = submit(browser.open(origin + "/login/oauth/authorize?" + query), "/login/oauth/grant", granted="true")
form = common | {"grant_type": "authorization_code", "client_secret": client["client_secret"],
                 "code": parse_qs(urlsplit(granted.url).query)["code"][0]}
token = json.load(urlopen(origin + "/login/oauth/access_token", urlencode(form).encode()))["access_token"]

before = user_info()
as_admin("PATCH", "/admin/users/ann", {"login_name": "ann", "prohibit_login": True})
after = user_info()
print("enabled user: ", *before)
print("disabled user:", *after)
sys.exit((before, after) != ((200, "application/json"), (200, "text/html")))
END
