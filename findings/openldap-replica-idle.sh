#!/usr/bin/env bash
# OpenLDAP 2.5.13: somebody changes a user's phone number, and the user is locked out for not having logged in.
#
# `pwdMaxIdle` locks accounts that nobody has used for some time. `lastbind` notes each user's last log-in for that.
# A replica notes the log-ins that it answers in its own copy of the user. The first server does not hear of them.
# When anything about the user changes on the first server, the replica takes over that server's copy of the user.
# The last log-in in that copy may be months old. So a user who logs in at the replica every day is suddenly idle.
#
# Seen: pwdMaxIdle is 8 seconds. Ann logs in on the first server once, then at the replica every 2 seconds.
#   After 10 seconds her phone number changes on the first server.
#   Her next log-in at the replica: Invalid credentials (49)
#
# Needs: Debian 12 on amd64.
set -euo pipefail
folder=$(mktemp -d)
trap 'for file in "$folder"/*.pid; do kill "$(cat "$file")" || true; done; sleep 1; rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -qq slapd=2.5.13+dfsg-5 ldap-utils=2.5.13+dfsg-5 libldap-2.5-0=2.5.13+dfsg-5 \
    libltdl7 libsasl2-2 libwrap0 2> /dev/null
for package in *.deb; do dpkg -x "$package" .; done
export LD_LIBRARY_PATH=$folder/usr/lib/x86_64-linux-gnu:$folder/lib/x86_64-linux-gnu LDAPNOINIT=1
PATH=$folder/usr/bin:$PATH
first=ldapi://${folder//\//%2F}%2Ffirst.sock
replica=ldapi://${folder//\//%2F}%2Freplica.sock
admin=(-x -D cn=admin,dc=example -w example)

# login ADDRESS logs ann in and prints the answer.
login() { ldapwhoami -H "$1" -x -D uid=ann,dc=example -w example 2>&1 || true; }

# start NAME ADDRESS runs a server with the settings that both have and those of the standard input.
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
pidfile $folder/$1.pid
database mdb
suffix dc=example
rootdn cn=admin,dc=example
rootpw example
directory $folder/$1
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
