package transport_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// hashicorp/consul#6852, hashicorp/vault#8547: raft sends leadership notifications from its main loop. The guard
// receives each one, even without a consumer.
func TestNotifications_NeverBlockRaft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		notifications := transport.NewLeadershipNotifier()
		defer notifications.Close()
		for i := range 1000 {
			select {
			case notifications.Channel() <- i%2 == 0:
			case <-time.After(time.Minute):
				t.Fatalf("report %d is not taken", i+1)
			}
		}
		synctest.Wait()
		if leading, count := notifications.IsLeader(); leading || count != 1000 {
			t.Errorf("leading %v after %d reports, want false after 1000", leading, count)
		}
	})
}

// Leadership changes many times while the consumer is stalled.
func TestNotifications_CountAllChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const changes = 40
		network := transporttest.NewNetwork(time.Second)
		notifications := transport.NewLeadershipNotifier()
		defer notifications.Close()
		observed := start(t, network.Join("a"), func(cfg *raft.Config) { cfg.NotifyCh = notifications.Channel() })
		other := start(t, network.Join("b"), func(cfg *raft.Config) { // never starts an election before a
			cfg.HeartbeatTimeout, cfg.ElectionTimeout = time.Hour, time.Hour
		})
		defer stop(t, observed, other)
		bootstrap(t, observed, other)
		for i := range uint64(changes) {
			leader(t, observed)
			network.Isolate("a")
			testutil.Eventually(t, "the leader steps down", func() bool { return observed.State() != raft.Leader })
			network.Heal()
			testutil.Eventually(t, "the reports", func() bool { _, count := notifications.IsLeader(); return count >= 2*i+2 })
		}
		leader(t, observed)
		synctest.Wait()
		if leading, count := notifications.IsLeader(); !leading || count != 2*changes+1 {
			t.Errorf("leading %v after %d reports, want true after %d", leading, count, 2*changes+1)
		}
		<-notifications.Changed()
		select {
		case <-notifications.Changed():
			t.Error("one look is not enough to see all changes")
		default:
		}
	})
}
