#!/usr/bin/env bash
# hashicorp/memberlist 0.6.0: a node that rejoins from a new address succeeds, but the others ignore it.
#
# This happens when a killed container restarts with the same name and a new address. Join returns the number of nodes
# reached and no error, and the new node lists all members. The others keep the old address until they declare it dead,
# and then omit the node. They accept the new address only after they have pruned the dead entry. The new node is not
# notified.
#
# Observed with the default LAN settings: Join returns 2 and no error.
# 20 s later the other two list 2 members, the new one 3.
# In three longer runs it took 49, 60 and 61 s until both others knew the node; 51 s with DeadNodeReclaimTime = 1 s.
# A node that calls Leave before it stops is accepted immediately. One that was killed cannot call it.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

cat > main.go <<'GO'
package main

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/memberlist"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func start(name string) *memberlist.Memberlist {
	config := memberlist.DefaultLANConfig()
	config.Name, config.BindAddr, config.BindPort, config.LogOutput = name, "127.0.0.1", 0, io.Discard
	list, err := memberlist.Create(config)
	check(err)
	return list
}

// port returns the port that a node has on record for the named member, or 0.
func port(list *memberlist.Memberlist, name string) uint16 {
	for _, member := range list.Members() {
		if member.Name == name {
			return member.Port
		}
	}
	return 0
}

func main() {
	a, b, c := start("a"), start("b"), start("c")
	for _, list := range []*memberlist.Memberlist{b, c} {
		_, err := list.Join([]string{a.LocalNode().Address()})
		check(err)
	}
	for port(a, "c") == 0 || port(b, "c") == 0 {
		time.Sleep(10 * time.Millisecond)
	}
	check(c.Shutdown()) // as if killed: it does not call Leave

	c = start("c")
	joined, err := c.Join([]string{a.LocalNode().Address(), b.LocalNode().Address()})
	fmt.Printf("Join: %d nodes, error %v; the new c lists %d members\n", joined, err, len(c.Members()))
	ignored := true
	for range 200 {
		for _, list := range []*memberlist.Memberlist{a, b} {
			ignored = ignored && port(list, "c") != c.LocalNode().Port
		}
		time.Sleep(100 * time.Millisecond)
	}
	fmt.Printf("20 s later a lists %d members, b %d, c %d\n", len(a.Members()), len(b.Members()), len(c.Members()))
	if joined != 2 || err != nil || !ignored || len(a.Members()) != 2 || len(c.Members()) != 3 {
		fmt.Println("CHANGED: this is not what was seen")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2>/dev/null
go get github.com/hashicorp/memberlist@v0.6.0 2>/dev/null
go run .
