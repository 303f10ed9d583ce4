# Starts Gitea with its sessions, cache, queues and global locks at one Redis URL.
set -eu
HOME=$(mktemp -d)
export HOME GITEA_WORK_DIR=$HOME
cd "$HOME"
mkdir -p custom/conf
cat >custom/conf/app.ini <<END
; CI may run as root.
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true

[session]
PROVIDER = redis
PROVIDER_CONFIG = $REDIS_URL

[cache]
ADAPTER = redis
HOST = $REDIS_URL

[queue]
TYPE = redis
CONN_STR = $REDIS_URL

[global_lock]
SERVICE_TYPE = redis
SERVICE_CONN_STR = $REDIS_URL

[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = $PORT
ROOT_URL = http://127.0.0.1:$PORT/
DISABLE_SSH = true

[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 60000

[security]
INSTALL_LOCK = true
; Fast, for tests only.
PASSWORD_HASH_ALGO = pbkdf2\$1\$16

[oauth2]
ENABLED = false

[cron.update_checker]
ENABLED = false

[log]
LEVEL = warn
END
(
    for _ in $(seq 900); do
        curl --silent --noproxy '*' --output /dev/null "http://127.0.0.1:$PORT/api/healthz" && echo ready && break
        sleep 0.2
    done
) &
exec gitea web
