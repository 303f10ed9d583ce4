#!/usr/bin/env bash
# hashicorp/memberlist 0.6.0: a node that returns at another address joins with success, and the others ignore it.
#
# This is what a container does that was killed and starts again: the same name, another address.
# Join returns no error and the number of nodes that it reached. The new node then lists all members, itself included.
# The others keep the old address until they find it dead, and then they list no such node at all.
# They take the new address only when they forget the dead one. Until then nothing tells the new node.
#
# Seen with the default LAN settings: Join returns 2 and no error.
# 20 s later the other two list 2 members, the new one 3.
# In three longer runs it took 49, 60 and 61 s until both others knew the node; 51 s with DeadNodeReclaimTime = 1 s.
# A node that calls Leave before it stops is taken back at once. One that was killed cannot call it.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"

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

// port is where a node believes another one to be; 0 if it knows none of that name.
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
	check(c.Shutdown()) // as if killed: it does not say goodbye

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
