#!/usr/bin/env bash
# hashicorp/raft 1.7.3: a leader that is partitioned from all other voters still passes VerifyLeader.
#
# VerifyLeader requires a quorum of servers to confirm the leader. The quorum size is computed from the voters, but
# responses from non-voters count too. Two non-voters (read replicas, or new servers that are catching up) can thus
# confirm a leader that has lost its voters. In such a cluster, calling VerifyLeader before each read does not prevent
# stale reads.
#
# Observed: 3 voters, the leader cut off from the other 2, default timeouts. VerifyLeader must fail at once or wait.
#   without non-voters: 0 calls succeed
#   with 2 non-voters:  thousands succeed, until the leader's lease of half a second ends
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

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// confirmations counts the successes of VerifyLeader after the leader has lost both other voters.
func confirmations(nonvoters int) (count int) {
	servers := map[raft.ServerID]*raft.Raft{}
	wires := map[raft.ServerID]*raft.InmemTransport{}
	var voters raft.Configuration
	for i := range 3 + nonvoters {
		config, store := raft.DefaultConfig(), raft.NewInmemStore()
		config.LocalID, config.Logger = raft.ServerID(fmt.Sprint("server", i)), hclog.NewNullLogger()
		address, wire := raft.NewInmemTransport(raft.ServerAddress(config.LocalID))
		for id, other := range wires {
			wire.Connect(raft.ServerAddress(id), other)
			other.Connect(address, wire)
		}
		server, err := raft.NewRaft(config, nothing{}, store, store, raft.NewDiscardSnapshotStore(), wire)
		check(err)
		servers[config.LocalID], wires[config.LocalID] = server, wire
		if i < 3 {
			voters.Servers = append(voters.Servers, raft.Server{ID: config.LocalID, Address: address})
		}
	}
	check(servers["server0"].BootstrapCluster(voters).Error())
	var leader raft.ServerID
	for leader == "" {
		time.Sleep(10 * time.Millisecond)
		_, leader = servers["server0"].LeaderWithID()
	}
	for i := range nonvoters {
		id := fmt.Sprint("server", 3+i)
		check(servers[leader].AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0).Error())
	}
	check(servers[leader].VerifyLeader().Error())
	time.Sleep(500 * time.Millisecond) // the non-voters catch up

	for _, voter := range voters.Servers {
		if voter.ID != leader {
			wires[leader].Disconnect(voter.Address)
			wires[voter.ID].Disconnect(raft.ServerAddress(leader))
		}
	}
	time.Sleep(50 * time.Millisecond) // in-flight responses have arrived
	for servers[leader].VerifyLeader().Error() == nil {
		count++
	}
	return count
}

func main() {
	without, with := confirmations(0), confirmations(2)
	fmt.Printf("confirmed by no other voter: %d times without non-voters, %d times with 2\n", without, with)
	if without != 0 || with == 0 {
		fmt.Println("CHANGED: this is not what was seen")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2>/dev/null
go get github.com/hashicorp/raft@v1.7.3 github.com/hashicorp/go-hclog@v1.6.3 2>/dev/null
go run .
