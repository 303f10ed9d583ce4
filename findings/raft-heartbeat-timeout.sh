#!/usr/bin/env bash
# hashicorp/raft 1.7.3: an election after a leader's failure can take more than four times HeartbeatTimeout.
#
# The setting is documented as the time without contact from a leader before an election is attempted. But a follower
# only looks at its last contact every one to two timeouts, so it can need three to notice. Until it does, it refuses
# pre-votes. If the follower that notices last has the shorter log, the other must try again after its ElectionTimeout.
#
# Observed on a simulated clock, in 2,000 failures of the leader of three servers, with all timeouts at 1 s and no
# network delay. One follower lacks the last entry. The median time until a new leader is about 2.5 s, and the longest
# is over 4 s.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

cat > failover_test.go <<'GO'
package finding

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func failover(t *testing.T) time.Duration {
	var (
		voters     raft.Configuration
		transports []*raft.InmemTransport
		servers    []*raft.Raft
	)
	for _, id := range []raft.ServerID{"a", "b", "c"} {
		address, transport := raft.NewInmemTransport(raft.ServerAddress(id))
		voters.Servers = append(voters.Servers, raft.Server{ID: id, Address: address})
		transports = append(transports, transport)
	}
	for i, transport := range transports {
		for _, peer := range transports {
			transport.Connect(peer.LocalAddr(), peer)
		}
		config := raft.DefaultConfig() // HeartbeatTimeout and ElectionTimeout are 1 s
		config.LocalID, config.Logger = voters.Servers[i].ID, hclog.NewNullLogger()
		store := raft.NewInmemStore()
		server, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, raft.NewDiscardSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { server.Shutdown().Error() }()
		server.BootstrapCluster(voters)
		servers = append(servers, server)
	}
	leads := func(r *raft.Raft) bool { return r.State() == raft.Leader }
	time.Sleep(10 * time.Second)
	leader := slices.IndexFunc(servers, leads)
	transports[leader].Disconnect(transports[(leader+1)%3].LocalAddr())
	if err := servers[leader].Apply(nil, 0).Error(); err != nil {
		t.Fatal(err)
	}
	for _, transport := range transports {
		transport.Disconnect(transports[leader].LocalAddr())
	}
	failed := time.Now()
	servers[leader].Shutdown().Error()
	for !slices.ContainsFunc(servers, leads) {
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(failed)
}

func TestFailover(t *testing.T) {
	var times []time.Duration
	for range 2000 {
		synctest.Test(t, func(t *testing.T) { times = append(times, failover(t)) })
	}
	slices.Sort(times)
	median, longest := times[len(times)/2], times[len(times)-1]
	t.Logf("until a new leader: median %v, longest %v", median, longest)
	if median < 2*time.Second || longest < 4*time.Second {
		t.Error("CHANGED: this is not what was seen")
	}
}
GO
go mod init example.com/finding 2>/dev/null
go get github.com/hashicorp/raft@v1.7.3 github.com/hashicorp/go-hclog@v1.6.3 2>/dev/null
go test -v .
