package storage_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
)

// hashicorp/raft#503, #614: no follower replaces a leader with a hung disk, so the leader must stop itself.
func TestFailover_HungLeaderDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.NewNetwork(time.Second)
		var disks []*badDisk
		fatal := make(chan error, 3)
		members := startThreeNodes(t, network, func(t *testing.T) stores {
			cfg := config(t, storage.LogStoreBoltDB)
			disk := &badDisk{}
			disks = append(disks, disk)
			cfg.Faults, cfg.Fatal, cfg.WriteTimeout = disk, func(err error) { fatal <- err }, 0 // the default
			s := open(t, cfg)
			return stores{s.LogStore(), s.StableStore(), s.SnapshotStore(), s.Close}
		})
		old := leaderOf(t, members...)
		put(t, old, 1)

		hang := make(chan struct{})
		var rest []*member
		for i, m := range members {
			if m == old {
				disks[i].set(storage.OpAppend, nil, nil, hang)
			} else {
				rest = append(rest, m)
			}
		}
		old.Apply([]byte("late"), 0)
		select {
		case <-fatal:
			network.Isolate(old.addr) // the process ends
			put(t, leaderOf(t, rest...), 1)
		case <-time.After(5 * time.Minute):
			t.Error("the hang was not detected within five minutes")
		}
		close(hang)
		synctest.Wait()
		for _, m := range members {
			network.Isolate(m.addr)
		}
		for _, m := range members {
			if err := m.Shutdown().Error(); err != nil {
				t.Error(err)
			}
			_ = m.stores.close() // the failed store returns an error
		}
	})
}
