// Package readindex provides the leader's read index for linearizable reads (Ongaro's thesis, section 6.4).
package readindex

import (
	"context"
	"errors"
	"sync"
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
// A voter responds with an atomic load, so it also responds during a disk flush. A response counts for a round only if
// the query was sent after the round began; a caller that arrives during a round waits for the next. A vote that a
// caller supplies counts for that caller only.

// queryBackoff is the delay before querying a voter again that failed or is still in an earlier term.
const queryBackoff = 20 * time.Millisecond

// hedgeDelay is how long a round waits for the voters that confirmed the previous round before it also queries the
// others. That is rarely needed: in a three-node cluster, one response is enough.
const hedgeDelay = 5 * time.Millisecond

// ErrNotLeader reports that this node is not the leader, or that a voter is in a later term.
var ErrNotLeader = errors.New("this node is not the leader")

// TermVote is a voter's report of its Raft term.
type TermVote struct {
	NodeID string
	Term   uint64
}

// LeadershipConfirmer confirms leadership by querying the voters' terms, in rounds that concurrent callers share. Set
// all exported fields before the first call. Its methods are safe for concurrent use; only QueryTerm may block.
type LeadershipConfirmer struct {
	Self      string                         // id of this node
	Timeout   time.Duration                  // of one QueryTerm
	Leading   func() (epoch uint64, ok bool) // the Raft term in which this node leads; false if it is not the leader
	Commit    func() uint64                  // the index that a read must wait for
	Voters    func() []string                // ids in Raft's latest configuration
	QueryTerm func(ctx context.Context, id string) (term uint64, err error)

	mu       sync.Mutex
	current  *quorumRound    // in progress, or nil
	next     *quorumRound    // the round that starts after the current one; nil if no caller waits for it
	querying map[string]bool // voters with a running voterQueryLoop

	lastQuorum  map[string]bool // voters that confirmed the last successful round
	watching    bool            // the hedge timer is running
	lastWatched *quorumRound    // in progress when the timer last fired
}

// quorumRound is one query of a majority of the voters, shared by all callers that arrived before it began.
type quorumRound struct {
	started   chan struct{}   // closed when the queries are sent
	changed   chan struct{}   // closed and replaced with every response; guarded by Confirmer.mu
	epoch     uint64          // set before started closes
	index     uint64          // set before started closes
	confirmed map[string]bool // voters that confirmed; guarded by Confirmer.mu
	queried   map[string]bool // voters queried in this round; guarded by Confirmer.mu
	won       bool            // the responses formed a majority; guarded by Confirmer.mu
	rejected  bool            // a later term was seen; guarded by Confirmer.mu
	finished  bool            // won, rejected or abandoned; guarded by Confirmer.mu
	waiters   int             // waiting callers; guarded by Confirmer.mu
}

// Confirm confirms leadership with a majority of the voters and returns a read index and the leader's Raft term
// (epoch). votes are voters' terms that the caller has already obtained. The error is ErrNotLeader or the cause of ctx.
func (c *LeadershipConfirmer) Confirm(ctx context.Context, votes []TermVote) (index, epoch uint64, err error) {
	epoch, own, err := c.collectConfirmingNodes(votes)
	if err != nil {
		return 0, 0, err
	}
	if index = c.Commit(); isMajority(c.Voters(), own) {
		return c.recheckLeadership(index, epoch)
	}
	return c.awaitQuorum(ctx, epoch, own)
}

// TryConfirm is Confirm without querying any voter. It returns false if votes are not a majority.
func (c *LeadershipConfirmer) TryConfirm(votes []TermVote) (index, epoch uint64, ok bool) {
	epoch, own, err := c.collectConfirmingNodes(votes)
	if err != nil {
		return 0, 0, false
	}
	if index = c.Commit(); !isMajority(c.Voters(), own) {
		return 0, 0, false
	}
	index, epoch, err = c.recheckLeadership(index, epoch)
	return index, epoch, err == nil
}

// WaiterCount returns the number of callers that wait for a round.
func (c *LeadershipConfirmer) WaiterCount() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range []*quorumRound{c.current, c.next} {
		if r != nil {
			n += r.waiters
		}
	}
	return n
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

// recheckLeadership verifies that this node is still the leader in the Raft term epoch. This check counts as its own
// vote toward the majority.
func (c *LeadershipConfirmer) recheckLeadership(index, epoch uint64) (uint64, uint64, error) {
	if now, ok := c.Leading(); !ok || now != epoch {
		return 0, 0, ErrNotLeader
	}
	return index, epoch, nil
}

// awaitQuorum waits until the voters that respond in the next query round, plus those already in confirmed, form a
// majority.
func (c *LeadershipConfirmer) awaitQuorum(
	ctx context.Context, epoch uint64, confirmed map[string]bool,
) (uint64, uint64, error) {
	r := c.joinNextRound()
	defer c.leaveRound(r)
	select {
	case <-r.started:
	case <-ctx.Done():
		return 0, 0, context.Cause(ctx)
	}
	if r.epoch != epoch {
		return 0, 0, ErrNotLeader
	}
	for {
		won, lost, changed := c.checkRoundQuorum(r, confirmed)
		switch {
		case won:
			return c.recheckLeadership(r.index, epoch)
		case lost:
			return 0, 0, ErrNotLeader
		}
		if _, ok := c.Leading(); !ok {
			return 0, 0, ErrNotLeader
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, 0, context.Cause(ctx)
		}
	}
}

// joinNextRound adds the caller to the next round and returns it.
func (c *LeadershipConfirmer) joinNextRound() *quorumRound {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == nil {
		c.next = newQuorumRound()
	}
	r := c.next
	r.waiters++
	if c.current == nil {
		c.startRound()
	}
	return r
}

// leaveRound removes a caller from its round. A round without waiters ends.
func (c *LeadershipConfirmer) leaveRound(r *quorumRound) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.waiters--; r.waiters == 0 {
		c.finishRound(r)
	}
}

// startRound starts the next round. The caller holds c.mu.
func (c *LeadershipConfirmer) startRound() {
	r := c.next
	c.current, c.next = r, nil
	epoch, ok := c.Leading()
	if !ok {
		epoch = 0 // no waiting caller has term 0, so all of them fail
	}
	r.epoch, r.index = epoch, c.Commit()
	close(r.started)
	if !ok {
		c.finishRound(r)
		return
	}
	voters := c.Voters()
	others := len(voters) / 2 // a majority together with this node
	for _, trusted := range []bool{true, false} {
		for _, id := range voters {
			if others > 0 && id != c.Self && c.lastQuorum[id] == trusted {
				c.queryVoter(id)
				others--
			}
		}
	}
	if !c.watching {
		c.watching, c.lastWatched = true, r
		time.AfterFunc(hedgeDelay, c.queryAllVotersIfSlow)
	}
}

// queryAllVotersIfSlow queries all voters if a round is slow. One timer serves many rounds.
func (c *LeadershipConfirmer) queryAllVotersIfSlow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil && c.current == c.lastWatched {
		c.queryAllVoters()
	}
	c.lastWatched, c.watching = c.current, c.current != nil
	if c.watching {
		time.AfterFunc(hedgeDelay, c.queryAllVotersIfSlow)
	}
}

// queryAllVoters ensures that all voters are queried in the current round. The caller holds c.mu.
func (c *LeadershipConfirmer) queryAllVoters() {
	for _, id := range c.Voters() {
		if id != c.Self {
			c.queryVoter(id)
		}
	}
}

// finishRound finishes a round and begins the next, if any. The caller holds c.mu.
func (c *LeadershipConfirmer) finishRound(r *quorumRound) {
	r.finished = true
	if c.current != r {
		if c.next == r {
			c.next = nil
		}
		return
	}
	c.current = nil
	if c.next != nil {
		c.startRound()
	}
}

// checkRoundQuorum reports whether the voters in confirmed and those that have responded in the round form a majority,
// or whether the round has failed. changed is closed on the next response.
func (c *LeadershipConfirmer) checkRoundQuorum(
	r *quorumRound, confirmed map[string]bool,
) (won, lost bool, changed <-chan struct{}) {
	voters := c.Voters()
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.rejected {
		return false, true, nil
	}
	if r.won || isMajority(voters, confirmed, r.confirmed) {
		return true, false, nil
	}
	return false, false, r.changed
}

// queryVoter ensures that id is queried in the current round: immediately, or after the pending query completes or
// times out. Each voter thus has at most one query in flight, even if it never responds. The caller holds c.mu.
func (c *LeadershipConfirmer) queryVoter(id string) {
	if !c.querying[id] {
		if c.querying == nil {
			c.querying = map[string]bool{}
		}
		c.querying[id] = true
		go c.voterQueryLoop(id)
	}
}

// voterQueryLoop queries voter id for its term once per round, and exits when no round needs its response.
func (c *LeadershipConfirmer) voterQueryLoop(voterID string) {
	for {
		r := c.roundAwaitingVoter(voterID)
		if r == nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
		term, err := c.QueryTerm(ctx, voterID)
		cancel()
		if err != nil || term < r.epoch {
			time.Sleep(queryBackoff)
		}
		c.recordResponse(r, voterID, term, err)
	}
}

// roundAwaitingVoter returns the current round if id still has to be queried in it. Otherwise it returns nil and the
// caller must exit.
func (c *LeadershipConfirmer) roundAwaitingVoter(voterID string) *quorumRound {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.current
	if r == nil || r.finished || r.queried[voterID] {
		delete(c.querying, voterID)
		return nil
	}
	r.queried[voterID] = true
	return r
}

// recordResponse records the response of id in round r.
func (c *LeadershipConfirmer) recordResponse(r *quorumRound, id string, term uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil || term < r.epoch: // the voter may be about to adopt the leader's term
		delete(r.queried, id) // retry while the round has waiters
		if r == c.current {
			c.queryAllVoters()
		}
	case term == r.epoch:
		r.confirmed[id] = true
	case term > r.epoch:
		r.rejected = true
	}
	// Once a round has a majority, keep that result even if a configuration change raises the quorum before a waiter
	// checks it, because the round sends no more queries.
	r.won = r.won || isMajority(c.Voters(), r.confirmed, map[string]bool{c.Self: true})
	if !r.finished && (r.rejected || r.won) {
		c.lastQuorum = r.confirmed
		defer c.finishRound(r)
	}
	close(r.changed)
	r.changed = make(chan struct{})
}

func newQuorumRound() *quorumRound {
	return &quorumRound{
		started:   make(chan struct{}),
		changed:   make(chan struct{}),
		confirmed: map[string]bool{},
		queried:   map[string]bool{},
	}
}

// isMajority reports whether more than half of the voters are in the union of the sets.
func isMajority(voters []string, sets ...map[string]bool) bool {
	n := 0
	for _, id := range voters {
		for _, set := range sets {
			if set[id] {
				n++
				break
			}
		}
	}
	return n > len(voters)/2
}
