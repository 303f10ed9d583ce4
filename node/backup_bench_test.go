package node_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// BenchmarkBackup restores a million sessions into a node and backs them up during logins. It reports the duration of
// the restore and the backup, and the file size. ms-writes-held-up is how long the backup blocked apply. The longest
// login with and without a backup shows the machine's background load. For the cost of entries during a backup, see
// BenchmarkApplyStallDuringSnapshot1M in fsm.
//
//	go test ./node -run '^$' -bench '^BenchmarkBackup$' -benchtime 1x
func BenchmarkBackup(b *testing.B) {
	file := syntheticBackup(b, 1_000_000)
	c := node.DefaultConfig()
	address := testutil.ReserveAddress(b)
	c.Cluster.Dir, c.Cluster.Name, c.Cluster.PeerListen, c.Cluster.GossipListen = b.TempDir(), "one", address,
		"127.0.0.1:0"
	c.Cluster.Join, c.Cluster.BootstrapExpect = []string{address}, 1
	registry := prometheus.NewRegistry()
	c.Registerer = registry
	c.Hashing, c.Logger, c.Fatal = cheapHashing, slog.New(slog.DiscardHandler), func(err error) { b.Error(err) }
	n, err := node.New(c)
	if err != nil {
		b.Fatal(err)
	}
	if err := n.Start(b.Context()); err != nil {
		b.Fatal(err)
	}
	defer func() { _ = n.Shutdown(context.Background()) }()
	for n.Ready(false) != nil {
		time.Sleep(10 * time.Millisecond)
	}
	operator := contract.Call{Operator: true}
	started := time.Now()
	restored, err := n.Restore(b.Context(), operator, file, session.RestoreOptions{Sessions: session.KeepSessions})
	if err != nil {
		b.Fatal(err)
	}
	restoring := time.Since(started)
	if restored.Sessions == 1_000_000 {
		b.ReportMetric(restoring.Seconds(), "s/restore")
	}

	for range b.N {
		without := longestLogin(b, n, func() { time.Sleep(5 * time.Second) })
		var size int64
		started := time.Now()
		with := longestLogin(b, n, func() {
			saved, err := n.Backup(b.Context(), operator)
			if err != nil {
				b.Error(err)
				return
			}
			defer saved.Release()
			counted := &counter{}
			if err := saved.WriteBackup(counted); err != nil {
				b.Error(err)
			}
			size = counted.n
		})
		b.ReportMetric(time.Since(started).Seconds(), "s/backup")
		b.ReportMetric(1000*histogramSum(b, registry, "hydrastore_backup_pause_seconds")/float64(b.N), "ms-writes-held-up")
		b.ReportMetric(float64(size)/1e6, "MB")
		b.ReportMetric(float64(with.Microseconds())/1000, "ms-longest-login")
		b.ReportMetric(float64(without.Microseconds())/1000, "ms-longest-login-before")
	}
}

// histogramSum returns the sum of a histogram.
func histogramSum(b *testing.B, registry *prometheus.Registry, name string) float64 {
	families, err := registry.Gather()
	if err != nil {
		b.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetHistogram().GetSampleSum()
		}
	}
	b.Fatalf("there is no metric %s", name)
	return 0
}

type counter struct{ n int64 }

func (c *counter) Write(p []byte) (int, error) { c.n += int64(len(p)); return len(p), nil }

// longestLogin returns the slowest of the sequential logins made while during runs.
func longestLogin(b *testing.B, n *node.Node, during func()) (longest time.Duration) {
	var stop atomic.Bool
	var load sync.WaitGroup
	load.Go(func() {
		for i := 0; !stop.Load(); i++ {
			started := time.Now()
			if _, err := n.Login(b.Context(), contract.Call{Operator: true}, session.Login{User: fmt.Sprint("new-", i),
				Trusted: true}); err != nil {
				b.Error(err)
				return
			}
			longest = max(longest, time.Since(started))
		}
	})
	during()
	stop.Store(true)
	load.Wait()
	return longest
}

// syntheticBackup generates a backup with many sessions.
func syntheticBackup(b *testing.B, sessions int) io.Reader {
	m := fsm.New(fsm.Options{})
	const batch = 1000
	clock := time.Now().UnixMilli()
	for first := 0; first < sessions; first += batch {
		commands := make([]*fsmpb.Command, batch)
		for i := range commands {
			key, id := make([]byte, 32), make([]byte, 16)
			_, _ = rand.Read(key) // as incompressible as real ones
			_, _ = rand.Read(id)
			commands[i] = &fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: &fsmpb.CreateSession{
				KeyHash: key, Id: id, User: fmt.Sprint("user-", first+i), Trusted: true, Caller: &fsmpb.Caller{System: true},
			}}}
		}
		entry, err := proto.Marshal(
			&fsmpb.Entry{
				FormatLevel: 1,
				Epoch:       1,
				ClockMs:     clock,
				Batches:     []*fsmpb.Batch{{OriginNode: "one", Incarnation: 1, Number: 1, Commands: commands}},
			},
		)
		if err != nil {
			b.Fatal(err)
		}
		applied, err := m.Apply(uint64(first/batch+1), 1, entry)
		if err != nil || applied.Batches[0].Results[0].Rejection != nil {
			b.Fatal(applied.Batches[0].Results[0], err)
		}
	}
	var file bytes.Buffer
	s := m.Snapshot()
	defer s.Release()
	if err := backup.Write(&file, "many", s, encryption.Keyring{}); err != nil {
		b.Fatal(err)
	}
	return &file
}
