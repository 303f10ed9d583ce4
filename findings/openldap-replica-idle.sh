#!/usr/bin/env bash
# OpenLDAP 2.5.13: changing an active user's phone number locks the account for inactivity.
#
# `pwdMaxIdle` locks accounts that have been unused for some time, and `lastbind` records each user's last login. A
# replica records the logins that it serves only in its own copy of the entry. When the entry changes on the first
# server, the replica replaces its copy with that server's, whose last login may be months old. A user who logs in at
# the replica every day then counts as idle.
#
# Observed: pwdMaxIdle is 8 seconds. Ann logs in on the first server once, then at the replica every 2 seconds.
#   After 10 seconds her phone number changes on the first server.
#   Her next login at the replica: Invalid credentials (49)
#
# Needs: Debian 12 on amd64.
set -euo pipefail
workdir=$(mktemp -d)
trap 'for file in "$workdir"/*.pid; do kill "$(cat "$file")" || true; done; sleep 1; rm -rf "$workdir"' EXIT
cd "$workdir"
apt-get download -qq slapd=2.5.13+dfsg-5 ldap-utils=2.5.13+dfsg-5 libldap-2.5-0=2.5.13+dfsg-5 \
    libltdl7 libsasl2-2 libwrap0 2> /dev/null
for package in *.deb; do dpkg -x "$package" .; done
export LD_LIBRARY_PATH=$workdir/usr/lib/x86_64-linux-gnu:$workdir/lib/x86_64-linux-gnu LDAPNOINIT=1
PATH=$workdir/usr/bin:$PATH
first=ldapi://${workdir//\//%2F}%2Ffirst.sock
replica=ldapi://${workdir//\//%2F}%2Freplica.sock
admin=(-x -D cn=admin,dc=example -w example)

# login ADDRESS logs ann in and prints the result.
login() { ldapwhoami -H "$1" -x -D uid=ann,dc=example -w example 2>&1 || true; }

# start NAME ADDRESS runs a server with the common settings and those from standard input.
start() {
    mkdir "$1"
    cat > "$1.conf" <<CONF
include etc/ldap/schema/core.schema
include etc/ldap/schema/cosine.schema
include etc/ldap/schema/inetorgperson.schema
modulepath usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
moduleload syncprov
pidfile $workdir/$1.pid
database mdb
suffix dc=example
rootdn cn=admin,dc=example
rootpw example
directory $workdir/$1
lastbind on
overlay ppolicy
ppolicy_default cn=policy,dc=example
CONF
    cat >> "$1.conf"
    usr/sbin/slapd -f "$1.conf" -h "$2"
}
start first "$first" <<< 'overlay syncprov'
ldapadd -H "$first" "${admin[@]}" > added.log <<'LDIF'
dn: dc=example
objectClass: dcObject
objectClass: organization
dc: example
o: Example

dn: cn=policy,dc=example
objectClass: device
objectClass: pwdPolicy
pwdAttribute: userPassword
pwdLockout: TRUE
pwdMaxIdle: 8

dn: uid=ann,dc=example
objectClass: inetOrgPerson
cn: Ann
sn: Example
userPassword: example
LDIF
login "$first" > first.log
start replica "$replica" <<CONF
syncrepl rid=1 provider=$first type=refreshAndPersist retry="1 +" searchbase=dc=example
  bindmethod=simple binddn=cn=admin,dc=example credentials=example
CONF
phone() { ldapsearch -LLL -H "$replica" "${admin[@]}" -b uid=ann,dc=example telephoneNumber 2>&1; }

until phone > /dev/null; do sleep 0.1; done
for _ in {1..5}; do
    sleep 2
    before=$(login "$replica")
done
ldapmodify -H "$first" "${admin[@]}" > changed.log <<'LDIF'
dn: uid=ann,dc=example
changetype: modify
add: telephoneNumber
telephoneNumber: 555 0100
LDIF
until [[ $(phone) == *0100* ]]; do sleep 0.1; done
after=$(login "$replica")
echo "before the change: $before; after it: $after"
if [[ $before != dn:uid=ann,dc=example || $after != *'Invalid credentials (49)'* ]]; then
    echo 'CHANGED: this is not what was seen'
    exit 1
fi
