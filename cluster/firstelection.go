package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A node skips the election timeout when no leader can exist yet: if it proposed the newly formed cluster, or if it is
// the only voter. The election is a normal one, with pre-vote. If it fails, the usual timeouts apply.

// timeoutPadding is added to Raft's timeouts at start, so that startElectionNow can shorten them.
const timeoutPadding = time.Nanosecond

// startElectionNow makes Raft check for a leader immediately and start an election if there is none. Raft does so
// whenever its timeouts are shortened, by any amount.
func (c *Cluster) startElectionNow(r *raft.Raft) error {
	reload := r.ReloadableConfig()
	reload.HeartbeatTimeout, reload.ElectionTimeout = c.cfg.ElectionTimeout, c.cfg.ElectionTimeout
	if err := r.ReloadConfig(reload); err != nil {
		return fmt.Errorf("set the election timeout: %w", err)
	}
	return nil
}

// canSkipElectionTimeout reports whether no other leader can exist. justBootstrapped means that the log holds only the
// initial configuration.
func (c *Cluster) canSkipElectionTimeout(justBootstrapped bool) bool {
	if justBootstrapped && c.identity.get().Proposal.Peers[0].ID == c.NodeID() {
		return true
	}
	return slices.Equal(c.voterIDs(), []string{c.NodeID()})
}
