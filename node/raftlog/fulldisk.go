package raftlog

import (
	"fmt"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodepb"
	"github.com/hydrastore/hydrastore/session"
)

// fullDiskRetryAfter is the retry delay suggested to clients when the disk is full.
const fullDiskRetryAfter = 10 * time.Second

// fullDisks returns the leader's decision whether the cluster accepts new data. It does while a quorum of voters
// responds and has space. The result is nil if too few voters respond to decide.
func (l *Log) fullDisks(members []cluster.Member) *nodepb.FullDisks {
	var voters, withSpace int
	var names []string
	now := l.config.Clock.Monotonic()
	for _, m := range members {
		if m.Suffrage != cluster.Voter {
			continue
		}
		voters++
		full, responds := l.peers.isDiskNearlyFull(m.ID, now)
		if m.Self {
			full, responds = l.cluster.CheckDiskSpace() != nil, true
		}
		switch {
		case !responds:
		case full:
			names = append(names, m.Name)
		default:
			withSpace++
		}
	}
	switch quorum := voters/2 + 1; {
	case withSpace >= quorum:
		return &nodepb.FullDisks{}
	case withSpace+len(names) >= quorum:
		return &nodepb.FullDisks{Names: names}
	}
	return nil
}

// recordFullDisks adopts the leader's decision. Without one, the previous decision stays in force.
func (l *Log) recordFullDisks(decision *nodepb.FullDisks) {
	if decision != nil {
		l.lastFullDisks.Store(decision)
	}
}

// checkQuorumHasSpace returns an error while the cluster rejects new data. Until a node that has just started hears
// from a leader, its own disk decides.
func (l *Log) checkQuorumHasSpace() error {
	decision := l.lastFullDisks.Load()
	if decision == nil {
		return l.cluster.CheckDiskSpace()
	}
	if len(decision.Names) == 0 {
		return nil
	}
	err := fmt.Errorf("too few nodes have disk space (nearly full: %s)", strings.Join(decision.Names, ", "))
	if own := l.cluster.CheckDiskSpace(); own != nil {
		return fmt.Errorf("%w; %w", err, own)
	}
	return err
}

// checkDiskSpace rejects a command that adds data while no quorum has disk space.
func (l *Log) checkDiskSpace(c *fsmpb.Command) error {
	full := l.checkQuorumHasSpace()
	if full == nil || !batching.CanGrowStoredData(c, l.machine) {
		return nil
	}
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: fullDiskRetryAfter, Err: contract.ErrNoSpace,
		Message: fmt.Sprintf("nothing new can be stored: %v; reads and deletions still work; free some disk space", full),
	}
}
