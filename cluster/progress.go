package cluster

import (
	"time"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
)

// All nodes append and apply the same entries, so the time that a follower needs for them tells the leader whether it
// is slow itself, or the cluster is merely overloaded. ADR 140 gives the reasons for these rules.

const (
	// slowEntryTime is the mean time to append and apply an entry from which a leader counts as slow. A faster leader
	// does too little harm to justify an election.
	slowEntryTime = 50 * time.Millisecond
	// slowdownFactor is how many times faster than the leader a successor must be.
	slowdownFactor = 4
	// roundsBeforeYield is for how many consecutive rounds it must be so. Rounds without work do not count.
	roundsBeforeYield = 4
)

// progressSample is what a leader observes at the end of a round.
type progressSample struct {
	at      time.Time
	leader  *clusterpb.Stats
	waiting bool                        // the leader has entries to propose, commit or apply
	voters  int                         // including the leader
	others  map[string]*clusterpb.Stats // of the other voters that responded, by id
}

// successorOfUnreachableLeader returns the voter with the longest log among those that cannot connect to the leader.
// It returns "" unless they form a quorum, because they cannot request the leader's vote.
func (s progressSample) successorOfUnreachableLeader() (successor string) {
	disconnected := 0
	for id, voter := range s.others {
		if !voter.GetLeaderUnreachable() || voter.GetTerm() != s.leader.GetTerm() {
			continue
		}
		disconnected++
		if !voter.GetDraining() && voter.GetLastIndex() >= s.others[successor].GetLastIndex() {
			successor = id
		}
	}
	if disconnected <= s.voters/2 {
		return ""
	}
	return successor
}

// progressTracker decides from the samples of one term whether its leader should yield. It does no I/O.
type progressTracker struct {
	last          progressSample
	stalledRounds int            // consecutive rounds in which entries waited and none was applied
	stalledFor    time.Duration  // their duration
	fasterRounds  map[string]int // by voter: consecutive rounds in which it was much faster than the leader
}

// observe ends a round. It returns the voter that should take over, or "".
func (t *progressTracker) observe(now progressSample) (successor string) {
	before := t.last
	t.last = now
	if before.leader.GetTerm() != now.leader.GetTerm() {
		*t = progressTracker{last: now}
		return ""
	}
	spent := busyBetween(before.leader, now.leader)
	entries := now.leader.GetAppliedIndex() - before.leader.GetAppliedIndex()
	stalled := before.waiting && now.waiting && entries == 0
	if stalled {
		spent = now.at.Sub(before.at) // wherever the leader is stuck, the time counts against it
		t.stalledRounds++
		t.stalledFor += spent
	} else {
		t.stalledRounds, t.stalledFor = 0, 0
	}
	if spent == 0 {
		return ""
	}
	slowEntries := spent/time.Duration(max(1, entries)) >= slowEntryTime
	backlog := spent >= slowEntryTime && now.leader.GetAppliedIndex() < before.leader.GetLastIndex()
	if !slowEntries && !backlog {
		t.fasterRounds = nil
		return ""
	}
	t.countFasterVoters(before, now, spent)
	if successor = t.pickSuccessor(now); successor != "" {
		t.fasterRounds = nil // a failed attempt is repeated only on new evidence
	}
	return successor
}

// countFasterVoters counts the round for each voter that kept up in a fraction of the leader's time.
func (t *progressTracker) countFasterVoters(before, now progressSample, leaderSpent time.Duration) {
	rounds := map[string]int{}
	for id, voter := range now.others {
		previous, known := before.others[id]
		keptUp := voter.GetAppliedIndex() >= before.leader.GetAppliedIndex()
		if known && keptUp && slowdownFactor*busyBetween(previous, voter) < leaderSpent {
			rounds[id] = t.fasterRounds[id] + 1
		}
	}
	t.fasterRounds = rounds
}

// pickSuccessor returns the faster voter with the longest log, if the faster voters form a quorum with the leader.
// Otherwise a new leader would wait for slow followers instead. A voter that has recently yielded only replaces a
// leader that is stalled: if leading is what makes a node slow, leadership must not circle.
func (t *progressTracker) pickSuccessor(now progressSample) (successor string) {
	faster := 0
	for id, rounds := range t.fasterRounds {
		if rounds < roundsBeforeYield {
			continue
		}
		faster++
		voter := now.others[id]
		resting := voter.GetYielded() && t.stalledRounds < roundsBeforeYield
		if voter.GetDraining() || resting {
			continue
		}
		if successor == "" || voter.GetLastIndex() > now.others[successor].GetLastIndex() {
			successor = id
		}
	}
	if faster < now.voters/2 {
		return ""
	}
	return successor
}

// isDeposed reports whether a voter was in a later term than the leader at the last sample.
func (t *progressTracker) isDeposed() bool {
	for _, voter := range t.last.others {
		if voter.GetTerm() > t.last.leader.GetTerm() {
			return true
		}
	}
	return false
}

func busyBetween(before, after *clusterpb.Stats) time.Duration {
	return time.Duration(after.GetBusyUs()-before.GetBusyUs()) * time.Microsecond
}
