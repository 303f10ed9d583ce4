#!/usr/bin/env bash
# hashicorp/raft 1.7.3: wrapping the transport for logging or metrics lets a returning server depose the leader.
#
# Pre-vote, which is on by default, keeps a partitioned server from disrupting the others when it returns. The library
# detects support for it by a type assertion, because RequestPreVote is not part of raft.Transport. A wrapper `struct{
# raft.Transport }` forwards only the interface's methods and so disables pre-vote. The only sign is one warning at
# startup.
#
# Observed: one of two followers is cut off for 4 seconds and returns. The leader and the other follower stay connected.
#   the library's transport:      no election, the term is unchanged
#   the same transport, wrapped:  the leader is deposed within 10 seconds, and the term has grown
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

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

type nothing struct{}

func (nothing) Apply(*raft.Log) any                 { return nil }
func (nothing) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (nothing) Restore(io.ReadCloser) error         { return nil }

// measured is a minimal wrapper that forwards every method of the interface.
type measured struct{ raft.Transport }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// elections counts the terms that pass while one follower is cut off for 4 seconds and returns.
func elections(wrap func(raft.Transport) raft.Transport) uint64 {
	var servers []*raft.Raft
	var wires []*raft.InmemTransport
	var members raft.Configuration
	for i := range 3 {
		config, store := raft.DefaultConfig(), raft.NewInmemStore()
		config.LocalID, config.Logger = raft.ServerID(fmt.Sprint("server", i)), hclog.NewNullLogger()
		address, wire := raft.NewInmemTransport(raft.ServerAddress(config.LocalID))
		for _, other := range wires {
			wire.Connect(other.LocalAddr(), other)
			other.Connect(address, wire)
		}
		server, err := raft.NewRaft(config, nothing{}, store, store, raft.NewDiscardSnapshotStore(), wrap(wire))
		check(err)
		servers, wires = append(servers, server), append(wires, wire)
		members.Servers = append(members.Servers, raft.Server{ID: config.LocalID, Address: address})
	}
	check(servers[0].BootstrapCluster(members).Error())
	leader, follower := -1, 0
	for leader < 0 {
		time.Sleep(10 * time.Millisecond)
		for i, server := range servers {
			if server.State() == raft.Leader {
				leader, follower = i, (i+1)%3
			}
		}
	}
	check(servers[leader].Barrier(0).Error())
	time.Sleep(500 * time.Millisecond) // the followers have it too
	before := servers[leader].CurrentTerm()

	for i, wire := range wires {
		if i != follower {
			wire.Disconnect(wires[follower].LocalAddr())
			wires[follower].Disconnect(wire.LocalAddr())
		}
	}
	time.Sleep(4 * time.Second)
	for i, wire := range wires {
		if i != follower {
			wire.Connect(wires[follower].LocalAddr(), wires[follower])
			wires[follower].Connect(wire.LocalAddr(), wire)
		}
	}
	// The leader backs off after each failure, here for up to 10 s, before it sends entries to the follower again.
	for end := time.Now().Add(15 * time.Second); time.Now().Before(end) && servers[leader].CurrentTerm() == before; {
		time.Sleep(10 * time.Millisecond)
	}
	return servers[leader].CurrentTerm() - before
}

func main() {
	plain := elections(func(t raft.Transport) raft.Transport { return t })
	wrapped := elections(func(t raft.Transport) raft.Transport { return measured{t} })
	fmt.Printf("a follower was away for 4 s: %d new terms with the plain transport, %d with it wrapped\n", plain, wrapped)
	if plain != 0 || wrapped == 0 {
		fmt.Println("CHANGED: this is not what was seen")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2>/dev/null
go get github.com/hashicorp/raft@v1.7.3 github.com/hashicorp/go-hclog@v1.6.3 2>/dev/null
go run .
