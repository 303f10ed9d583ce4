#!/usr/bin/env bash
# GLAuth 2.4.0: a denied search closes the connection.
#
# By default, GLAuth denies an anonymous read of the root DSE (RFC 4512, 5.1), with which clients commonly begin. An
# LDAP result ends only its own operation, so a client can bind next. GLAuth disconnects instead, without a Notice of
# Disconnection, and the bind fails with a network error. The same bind succeeds on a new connection.
#
# The client is go-ldap 3.4.15.
#
# Observed: the search has result code 50, and the server closes the connection. A new connection binds.
set -euo pipefail
workdir=$(mktemp -d)
server=
trap '[[ -z $server ]] || kill "$server"; rm -rf "$workdir"' EXIT
cd "$workdir"
cat > main.go <<'GO'
package main

import (
	"fmt"
	"net"
	"os"
	"time"

	"github.com/go-ldap/ldap/v3"
)

func eventually(condition func() bool) bool {
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if condition() {
			return true
		}
	}
	return false
}

func dial(address string) (c *ldap.Conn) {
	var err error
	if !eventually(func() bool { c, err = ldap.DialURL("ldap://" + address); return err == nil }) {
		panic(err)
	}
	return c
}

func main() {
	if len(os.Args) == 1 { // print a free address
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			panic(err)
		}
		fmt.Println(l.Addr())
		return
	}
	const user, password = "cn=ada,ou=staff,dc=example,dc=org", "an example"
	c := dial(os.Args[1])
	_, searchErr := c.Search(&ldap.SearchRequest{Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)"})
	isClosed := eventually(c.IsClosing)
	sameErr, newErr := c.Bind(user, password), dial(os.Args[1]).Bind(user, password)
	fmt.Printf("search: %v\nclosed: %t\nbind on that connection: %v\nbind on a new one: %v\n",
		searchErr, isClosed, sameErr, newErr)
	if !ldap.IsErrorWithCode(searchErr, ldap.LDAPResultInsufficientAccessRights) || !isClosed || newErr != nil {
		fmt.Println("CHANGED: want a denied search, a closed connection, and a bind on a new one")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2> /dev/null
go get github.com/go-ldap/ldap/v3@v3.4.15 2> /dev/null
go build -o client .
source=$(go mod download -json github.com/glauth/glauth/v2@v2.4.0 | sed -n 's/.*"Dir": "\(.*\)",/\1/p')
go -C "$source" build -o "$workdir/glauth" . 2> /dev/null
address=$(./client)
cat > glauth.cfg <<TOML
[ldap]
enabled = true
listen = "$address"
[ldaps]
enabled = false
[backend]
datastore = "config"
baseDN = "dc=example,dc=org"
[[users]]
name = "ada"
uidnumber = 5000
primarygroup = 5
passsha256 = "$(printf 'an example' | sha256sum | cut -d' ' -f1)"
[[groups]]
name = "staff"
gidnumber = 5
TOML
./glauth -c glauth.cfg > glauth.log 2>&1 &
server=$!
./client "$address"
