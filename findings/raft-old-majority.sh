#!/usr/bin/env bash
# hashicorp/raft 1.7.3: RemoveServer can succeed although no majority of the remaining servers has the change.
#
# In Raft, a configuration takes effect when it is appended, so a majority of the new configuration must commit it. The
# leader starts to replicate the entry just before it switches its majority, and a response that arrives in between is
# counted against the old configuration. A remaining server can thus still have the old configuration after RemoveServer
# has returned. A deployment must not reuse the removed server's id with an empty disk at that point.
#
# Observed: 3 voters, one follower disconnected, and the other follower is removed. The new configuration consists of
# the leader and the disconnected server, so the call should always fail.
#   it succeeds in a few of several thousand attempts; this needs at least two processors
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

cat > main_test.go <<'GO'
package finding

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

type nothing struct{}

func (nothing) Apply(*raft.Log) any                 { return nil }
func (nothing) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (nothing) Restore(io.ReadCloser) error         { return nil }

// removalSucceeds removes one follower while the other is disconnected. Time is simulated.
func removalSucceeds(t *testing.T) bool {
	servers := map[raft.ServerID]*raft.Raft{}
	transports := map[raft.ServerID]*raft.InmemTransport{}
	var voters raft.Configuration
	for i := range 3 {
		config, store := raft.DefaultConfig(), raft.NewInmemStore()
		config.LocalID, config.Logger = raft.ServerID(fmt.Sprint("server", i)), hclog.NewNullLogger()
		address, transport := raft.NewInmemTransport(raft.ServerAddress(config.LocalID))
		for id, other := range transports {
			transport.Connect(raft.ServerAddress(id), other)
			other.Connect(address, transport)
		}
		server, err := raft.NewRaft(config, nothing{}, store, store, raft.NewDiscardSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { server.Shutdown().Error() }()
		servers[config.LocalID], transports[config.LocalID] = server, transport
		voters.Servers = append(voters.Servers, raft.Server{ID: config.LocalID, Address: address})
	}
	if err := servers["server0"].BootstrapCluster(voters).Error(); err != nil {
		t.Fatal(err)
	}
	var leader raft.ServerID
	for leader == "" {
		time.Sleep(time.Second)
		_, leader = servers["server0"].LeaderWithID()
	}
	var followers []raft.Server
	for _, voter := range voters.Servers {
		if voter.ID != leader {
			followers = append(followers, voter)
		}
	}
	transports[leader].Disconnect(followers[0].Address)
	transports[followers[0].ID].DisconnectAll()
	return servers[leader].RemoveServer(followers[1].ID, 0, 0).Error() == nil
}

func TestRemoval(t *testing.T) {
	const attempts = 20000
	successes := 0
	for range attempts {
		synctest.Test(t, func(t *testing.T) {
			if removalSucceeds(t) {
				successes++
			}
			time.Sleep(time.Minute) // lets the servers' goroutines end
		})
	}
	fmt.Printf("removals without a majority of the remaining servers: %d of %d\n", successes, attempts)
	if successes == 0 {
		t.Error("CHANGED: this is not what was seen")
	}
}
GO
go mod init example.com/finding 2>/dev/null
go get github.com/hashicorp/raft@v1.7.3 github.com/hashicorp/go-hclog@v1.6.3 2>/dev/null
go test -count 1 -v .
