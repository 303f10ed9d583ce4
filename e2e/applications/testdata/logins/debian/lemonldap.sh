# The portal with its demonstration accounts. Its two session caches are off: they would delay a logout or revoke.
export LLNG_DEFAULTCONFFILE="$TMPDIR/lemonldap-ng.ini"
cat >"$LLNG_DEFAULTCONFFILE" <<END
[all]
logger = Lemonldap::NG::Common::Logger::Std
logLevel = warn
[configuration]
type = File
dirName = $TMPDIR
[portal]
staticPrefix = /static
templateDir = /usr/share/lemonldap-ng/portal/templates
languages = en
END
redis="{\"server\": \"127.0.0.1:$REDIS_PORT\", \"password\": \"$REDIS_PASSWORD\", \"Index\": \"_whatToTrace\",
    \"generateModule\": \"Lemonldap::NG::Common::Apache::Session::Generate::SHA256\"}"
cat >"$TMPDIR/lmConf-1.json" <<END
{
    "globalStorage": "Apache::Session::Browseable::Redis", "globalStorageOptions": $redis,
    "persistentStorage": "Apache::Session::Browseable::Redis", "persistentStorageOptions": $redis,
    "localSessionStorage": "", "handlerInternalCache": -1, "tokenUseGlobalStorage": 1, "loginHistoryEnabled": 1,
    "cfgNum": 1, "cfgDate": 1, "key": "only-for-tests", "portal": "http://127.0.0.1:$PORT/", "domain": "127.0.0.1",
    "authentication": "Demo", "userDB": "Same", "securedCookie": 0, "locationRules": {"127.0.0.1": {"default": "accept"}},
    "whatToTrace": "_whatToTrace", "macros": {"_whatToTrace": "lc(\$_user)"}
}
END
# The portal always gives its cookie a domain, which is invalid for an IP address.
exec plackup -E deployment -s Starlet --max-workers 4 --host 127.0.0.1 --port "$PORT" -MLemonldap::NG::Portal::Main -e '
    my $portal = Lemonldap::NG::Portal::Main->run({});
    sub { my $response = $portal->(@_); s/; domain=[^;]*// for @{$response->[1]}; $response }'
