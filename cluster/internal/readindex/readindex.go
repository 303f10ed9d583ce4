// Package readindex provides the leader's read index for linearizable reads (Ongaro's thesis, section 6.4).
package readindex

import (
	"context"
	"errors"
	"maps"
	"sync/atomic"
	"time"
)

// Safety argument.
//
// Confirm must return an index that is at least that of every write acknowledged, on any node, before the call began.
// raft.VerifyLeader does not guarantee that: it counts non-voters, and responses to messages that were processed before
// the call. This package queries the voters' terms instead.
//
// Let E be this leader's epoch, established and applied here, and C this node's Raft configuration. The call begins at
// time t0. The commit index k is read after t0. A majority Q of the voters of C, including this node, reports after t0
// that its current term is E.
//
// (1) No leader of a term above E was elected before t0. Suppose one was, and let L be the one with the lowest such
// term T. A majority of the voters of L's configuration voted for L before t0. Raft stores a voter's current term T
// durably before it grants the vote (raft.requestVote, raft.electSelf), and terms never decrease. L's log up to its
// election ends with entries of terms of at most E, and has the same prefix as this node's. So L's configuration is C
// or the one before it (had this node committed a change since L's election, a majority would have acknowledged it in
// term E after voting for L in T). Raft changes one server at a time, so the majorities of consecutive configurations
// intersect: some node of Q had voted for L before t0, and its term was T or more. But T > E.
//
// (2) So a write acknowledged before t0 was committed by the leader of a term of at most E. If the term is E, this node
// committed it, and its commit index had passed the write before the acknowledgement, hence before t0. If the term is
// below E, then by leader completeness the write is in this node's log before the established entry of E, which is
// committed and applied here before Leading can report E. In both cases k is not below it.
//
// (3) The returned index is that of the last entry up to k that is not a maintenance entry (cluster/readbarrier.go). No
// client waits for a maintenance entry, and it changes the result of no read, so that index is as good as k.
//
// A voter responds with an atomic load, so it also responds during a disk flush. Each call sends its own queries, so
// every response that it counts was produced after t0. Callers coalesce their reads before they call.

// queryBackoff is the delay before querying a voter again that failed or is still in an earlier term.
const queryBackoff = 20 * time.Millisecond

// hedgeDelay is how long a call waits for the voters that confirmed the previous call before it also queries the
// others. That is rarely needed: in a three-node cluster, one response is enough.
const hedgeDelay = 5 * time.Millisecond

// ErrNotLeader reports that this node is not the leader, or that a voter is in a later term.
var ErrNotLeader = errors.New("this node is not the leader")

// TermVote is a voter's report of its Raft term.
type TermVote struct {
	NodeID string
	Term   uint64
}

// LeadershipConfirmer confirms leadership by querying the voters' terms. Set all exported fields before the first call.
// Its methods are safe for concurrent use; only QueryTerm may block.
type LeadershipConfirmer struct {
	Self      string                         // id of this node
	Timeout   time.Duration                  // of one QueryTerm
	Leading   func() (epoch uint64, ok bool) // the Raft term in which this node leads; false if it is not the leader
	Commit    func() uint64                  // the index that a read must wait for
	Voters    func() []string                // ids in Raft's latest configuration
	QueryTerm func(ctx context.Context, id string) (term uint64, err error)

	lastQuorum atomic.Pointer[map[string]bool] // voters that confirmed the last successful call; immutable
}

// Confirm confirms leadership with a majority of the voters and returns a read index and the leader's Raft term
// (epoch). votes are voters' terms that the caller has already obtained. The error is ErrNotLeader or the cause of ctx.
func (c *LeadershipConfirmer) Confirm(ctx context.Context, votes []TermVote) (index, epoch uint64, err error) {
	epoch, confirmed, err := c.collectConfirmingNodes(votes)
	if err != nil {
		return 0, 0, err
	}
	index = c.Commit()
	if missingVotes(c.Voters(), confirmed) > 0 {
		if err := c.awaitQuorum(ctx, epoch, confirmed); err != nil {
			return 0, 0, err
		}
	}
	if !c.isLeaderIn(epoch) { // this check is the leader's own vote
		return 0, 0, ErrNotLeader
	}
	return index, epoch, nil
}

// collectConfirmingNodes returns this leader's Raft term (epoch) and the nodes that confirm it: this node and the
// voters that reported the same term.
func (c *LeadershipConfirmer) collectConfirmingNodes(
	votes []TermVote,
) (epoch uint64, confirmed map[string]bool, err error) {
	epoch, ok := c.Leading()
	if !ok {
		return 0, nil, ErrNotLeader
	}
	confirmed = map[string]bool{c.Self: true}
	for _, v := range votes {
		if v.Term > epoch {
			return 0, nil, ErrNotLeader
		}
		if v.Term == epoch {
			confirmed[v.NodeID] = true
		}
	}
	return epoch, confirmed, nil
}

// isLeaderIn reports whether this node is still the leader in the Raft term epoch.
func (c *LeadershipConfirmer) isLeaderIn(epoch uint64) bool {
	current, ok := c.Leading()
	return ok && current == epoch
}

// awaitQuorum queries voters, at first as few as necessary, and adds them to confirmed until that is a majority. The
// caller must not use confirmed afterward.
func (c *LeadershipConfirmer) awaitQuorum(ctx context.Context, epoch uint64, confirmed map[string]bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	votes, queried := make(chan TermVote), maps.Clone(confirmed)
	query := func(voters []string, limit int) {
		for _, id := range voters {
			if limit > 0 && !queried[id] {
				queried[id], limit = true, limit-1
				go c.queryUntilCurrent(ctx, id, epoch, votes)
			}
		}
	}
	voters := c.votersByPreference()
	query(voters, missingVotes(voters, confirmed))
	hedge := time.NewTicker(hedgeDelay)
	defer hedge.Stop()
	for {
		select {
		case v := <-votes:
			if v.Term > epoch {
				return ErrNotLeader
			} else if v.Term == epoch {
				confirmed[v.NodeID] = true
			} else {
				query(voters, len(voters))
			}
		case <-hedge.C:
			if !c.isLeaderIn(epoch) {
				return ErrNotLeader
			}
			query(voters, len(voters))
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if voters = c.Voters(); missingVotes(voters, confirmed) <= 0 {
			c.lastQuorum.Store(&confirmed)
			return nil
		}
	}
}

// votersByPreference returns the voters, first those that confirmed the last successful call.
func (c *LeadershipConfirmer) votersByPreference() []string {
	var preferred, others []string
	last := c.lastQuorum.Load()
	for _, id := range c.Voters() {
		if last != nil && (*last)[id] {
			preferred = append(preferred, id)
		} else {
			others = append(others, id)
		}
	}
	return append(preferred, others...)
}

// queryUntilCurrent sends each term that a voter reports to votes, or 0 for a failed query. It retries until ctx is
// done or the term is at least epoch: the voter may be about to adopt the leader's term.
func (c *LeadershipConfirmer) queryUntilCurrent(ctx context.Context, id string, epoch uint64, votes chan<- TermVote) {
	for {
		limited, cancel := context.WithTimeout(ctx, c.Timeout)
		term, err := c.QueryTerm(limited, id)
		cancel()
		if err != nil {
			term = 0
		}
		select {
		case votes <- TermVote{NodeID: id, Term: term}:
		case <-ctx.Done():
			return
		}
		if term >= epoch {
			return
		}
		select {
		case <-time.After(queryBackoff):
		case <-ctx.Done():
			return
		}
	}
}

// missingVotes returns how many more voters must confirm for a majority; 0 or less if confirmed is one.
func missingVotes(voters []string, confirmed map[string]bool) int {
	missing := len(voters)/2 + 1
	for _, id := range voters {
		if confirmed[id] {
			missing--
		}
	}
	return missing
}
