// Package readindex provides the leader's read index for linearizable reads (Ongaro's thesis, section 6.4).
package readindex

import (
	"context"
	"errors"
	"sync"
	"time"
)

// A read index, and why it is safe.
//
// ReadIndex must return an index that is at least that of every write which was
// acknowledged, anywhere, before the call began. raft.VerifyLeader does not show
// that: it counts non-voters, and answers to messages that were processed before
// the call. Instead the voters are asked for their term.
//
// Let E be this leader's epoch, established and applied here, and C Raft's
// configuration as this node has it. The call begins at time t0; the commit
// index k is read after t0; a majority Q of the voters of C (this node among
// them) says after t0: "my current term is E".
//
// (1) No leader of a term above E was elected before t0. Suppose one was, and let
// L be the one with the lowest such term T. A majority of the voters of L's
// configuration voted for L before t0, and Raft stores a voter's current term T
// durably before it grants the vote (raft.requestVote, raft.electSelf), and terms
// never fall. L's log up to its election ends with entries of terms of at most E,
// and begins like this node's own. So L's configuration is C or the one before it
// (had this node committed a change since L's election, a majority would have
// acknowledged it in term E after voting for L in T). Raft changes one server at
// a time, so the majorities of neighbouring configurations intersect: some node
// of Q had voted for L before t0, and its term was T or more. But T > E.
//
// (2) So a write acknowledged before t0 was committed by the leader of a term of
// at most E. If E: by this node, whose commit index had passed it before it was
// acknowledged, hence before t0. If below E: by leader completeness it stands in
// this node's log before the established entry of E, which is committed and
// applied here before Leading() can report E. In both cases k is not below it.
//
// (3) What is returned is the last entry up to k that is not maintenance (cluster/maintenance.go).
// No maintenance entry is a write that anybody waits for, and all reads are the same before
// and after it, so that index serves as well as k.
//
// The answer to the question is an atomic load, so a voter in the middle of a
// disk flush answers as well. An answer counts for a round only if the question
// was sent after the round began; a caller that comes during a round waits for
// the next. A vote that a caller brings along counts for that caller alone.

// askPause is how long a voter that could not be asked, or is still in an earlier term, is left alone.
const askPause = 20 * time.Millisecond

// hurry is how long a round waits for the voters that confirmed the last one, before it asks the others, too. Mostly
// nobody else has to be asked: in a cluster of three nodes, one answer is enough.
const hurry = 5 * time.Millisecond

// ErrNotLeader reports that this node is not the leader, or that a voter is in a later term.
var ErrNotLeader = errors.New("this node is not the leader")

// Vote is a voter's report of its Raft term.
type Vote struct {
	NodeID string
	Term   uint64
}

// Confirmer confirms leadership by querying the voters' terms, in rounds that concurrent callers share. Set all
// exported fields before the first call. Its methods are safe for concurrent use; only QueryTerm may block.
type Confirmer struct {
	Self      string                         // id of this node
	Timeout   time.Duration                  // of one QueryTerm
	Leading   func() (epoch uint64, ok bool) // this node's established epoch; false if it is not the leader
	Commit    func() uint64                  // the index that a read must wait for
	Voters    func() []string                // ids in Raft's latest configuration
	QueryTerm func(ctx context.Context, id string) (term uint64, err error)

	mu    sync.Mutex
	now   *round          // under way; nil if none
	next  *round          // waits for now to end; nil if nobody has asked
	peers map[string]bool // voters whom a goroutine is asking

	lately   map[string]bool // who confirmed the last round that was won
	watching bool            // a timer looks after the rounds
	seen     *round          // under way when it looked last
}

// round is one question to a majority of the voters, for all who came before it was sent.
type round struct {
	begun   chan struct{}   // closed when the questions go out
	changed chan struct{}   // closed and replaced with every answer; guarded by Confirmer.mu
	epoch   uint64          // set before begun closes
	index   uint64          // set before begun closes
	yes     map[string]bool // who confirmed; guarded by Confirmer.mu
	asked   map[string]bool // who was asked in this round; guarded by Confirmer.mu
	won     bool            // the answers were a majority; guarded by Confirmer.mu
	refused bool            // a later term was seen; guarded by Confirmer.mu
	over    bool            // has majority, or was refused or given up; guarded by Confirmer.mu
	members int             // callers who wait; guarded by Confirmer.mu
}

// Confirm returns a read index and its epoch. votes are terms that the caller has obtained itself. The error is
// ErrNotLeader or the cause of ctx.
func (c *Confirmer) Confirm(ctx context.Context, votes []Vote) (index, epoch uint64, err error) {
	epoch, own, err := c.count(votes)
	if err != nil {
		return 0, 0, err
	}
	if index = c.Commit(); majority(c.Voters(), own) {
		return c.finish(index, epoch)
	}
	return c.join(ctx, epoch, own)
}

// ConfirmNow is Confirm without asking anybody. It returns false if votes are no majority.
func (c *Confirmer) ConfirmNow(votes []Vote) (index, epoch uint64, ok bool) {
	epoch, own, err := c.count(votes)
	if err != nil {
		return 0, 0, false
	}
	if index = c.Commit(); !majority(c.Voters(), own) {
		return 0, 0, false
	}
	index, epoch, err = c.finish(index, epoch)
	return index, epoch, err == nil
}

// Waiting returns the number of callers that wait for a round.
func (c *Confirmer) Waiting() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range []*round{c.now, c.next} {
		if r != nil {
			n += r.members
		}
	}
	return n
}

// count returns this leader's epoch, and who confirms it: this node and votes.
func (c *Confirmer) count(votes []Vote) (epoch uint64, own map[string]bool, err error) {
	epoch, ok := c.Leading()
	if !ok {
		return 0, nil, ErrNotLeader
	}
	own = map[string]bool{c.Self: true}
	for _, v := range votes {
		if v.Term > epoch {
			return 0, nil, ErrNotLeader
		}
		if v.Term == epoch {
			own[v.NodeID] = true
		}
	}
	return epoch, own, nil
}

// finish checks once more that this node leads in epoch: its own vote.
func (c *Confirmer) finish(index, epoch uint64) (uint64, uint64, error) {
	if now, ok := c.Leading(); !ok || now != epoch {
		return 0, 0, ErrNotLeader
	}
	return index, epoch, nil
}

// join waits in the next round until it, with the votes own, has a majority.
func (c *Confirmer) join(ctx context.Context, epoch uint64, own map[string]bool) (uint64, uint64, error) {
	r := c.enter()
	defer c.exit(r)
	select {
	case <-r.begun:
	case <-ctx.Done():
		return 0, 0, context.Cause(ctx)
	}
	if r.epoch != epoch {
		return 0, 0, ErrNotLeader
	}
	for {
		won, lost, changed := c.tally(r, own)
		switch {
		case won:
			return c.finish(r.index, epoch)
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

// enter returns the round that begins after now.
func (c *Confirmer) enter() *round {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.next == nil {
		c.next = newRound()
	}
	r := c.next
	r.members++
	if c.now == nil {
		c.begin()
	}
	return r
}

// exit takes a caller out of its round. A round that nobody waits for is over.
func (c *Confirmer) exit(r *round) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.members--; r.members == 0 {
		c.end(r)
	}
}

// begin starts the waiting round. c.mu is held.
func (c *Confirmer) begin() {
	r := c.next
	c.now, c.next = r, nil
	epoch, ok := c.Leading()
	if !ok {
		epoch = 0 // nobody's: all who wait are told
	}
	r.epoch, r.index = epoch, c.Commit()
	close(r.begun)
	if !ok {
		c.end(r)
		return
	}
	voters := c.Voters()
	others := len(voters) / 2 // with this node they are a majority
	for _, trusted := range []bool{true, false} {
		for _, id := range voters {
			if others > 0 && id != c.Self && c.lately[id] == trusted {
				c.question(id)
				others--
			}
		}
	}
	if !c.watching {
		c.watching, c.seen = true, r
		time.AfterFunc(hurry, c.watch)
	}
}

// watch asks all voters in a round that takes long. One timer serves many rounds.
func (c *Confirmer) watch() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now != nil && c.now == c.seen {
		c.questionAll()
	}
	c.seen, c.watching = c.now, c.now != nil
	if c.watching {
		time.AfterFunc(hurry, c.watch)
	}
}

// questionAll makes sure that all voters are asked in the present round. c.mu is held.
func (c *Confirmer) questionAll() {
	for _, id := range c.Voters() {
		if id != c.Self {
			c.question(id)
		}
	}
}

// end finishes a round and begins the one that waits. c.mu is held.
func (c *Confirmer) end(r *round) {
	r.over = true
	if c.now != r {
		if c.next == r {
			c.next = nil
		}
		return
	}
	c.now = nil
	if c.next != nil {
		c.begin()
	}
}

// tally reports whether own and the answers so far are a majority, whether the
// round is lost, and a channel that closes with the next answer.
func (c *Confirmer) tally(r *round, own map[string]bool) (won, lost bool, changed <-chan struct{}) {
	voters := c.Voters()
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.refused {
		return false, true, nil
	}
	if r.won || majority(voters, own, r.yes) {
		return true, false, nil
	}
	return false, false, r.changed
}

// question makes sure that id is asked in the present round: at once if nobody
// asks it, else when the answer under way has come or timed out. So there is at
// most one question to a voter at a time, also to one that never answers. c.mu
// is held.
func (c *Confirmer) question(id string) {
	if !c.peers[id] {
		if c.peers == nil {
			c.peers = map[string]bool{}
		}
		c.peers[id] = true
		go c.askOn(id)
	}
}

// askOn asks id, for as long as there is a round in which it was not asked yet.
func (c *Confirmer) askOn(id string) {
	for {
		r := c.due(id)
		if r == nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
		term, err := c.QueryTerm(ctx, id)
		cancel()
		if err != nil || term < r.epoch {
			time.Sleep(askPause)
		}
		c.answer(r, id, term, err)
	}
}

// due returns the present round if id is still to be asked in it; else nil, and
// the asking goroutine is gone.
func (c *Confirmer) due(id string) *round {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.now
	if r == nil || r.over || r.asked[id] {
		delete(c.peers, id)
		return nil
	}
	r.asked[id] = true
	return r
}

// answer takes in what id said in round r.
func (c *Confirmer) answer(r *round, id string, term uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil || term < r.epoch: // it may be on its way to the leader's term
		delete(r.asked, id) // ask again, while anyone waits
		if r == c.now {
			c.questionAll()
		}
	case term == r.epoch:
		r.yes[id] = true
	case term > r.epoch:
		r.refused = true
	}
	// Once won a round stays won: nobody is asked again for those who look at it
	// only when a change of the configuration has made the majority larger.
	r.won = r.won || majority(c.Voters(), r.yes, map[string]bool{c.Self: true})
	if !r.over && (r.refused || r.won) {
		c.lately = r.yes
		defer c.end(r)
	}
	close(r.changed)
	r.changed = make(chan struct{})
}

func newRound() *round {
	return &round{
		begun:   make(chan struct{}),
		changed: make(chan struct{}),
		yes:     map[string]bool{},
		asked:   map[string]bool{},
	}
}

// majority reports whether more than half of the voters are in one of the sets.
func majority(voters []string, sets ...map[string]bool) bool {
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
