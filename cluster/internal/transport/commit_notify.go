package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// commitNotifier sends the leader's commit index to followers that already have the entries.
//
// Raft sends it with the next entries, or after CommitTimeout, so on a lightly loaded cluster every linearizable
// follower read would wait that long. After a commit, the notifier therefore repeats the last request that the follower
// acknowledged, without its entries and with the current commit index. Raft could send the same request itself. A
// follower in a later term rejects it. Any other learns only the commit index, which is capped at the index it
// acknowledged.
type commitNotifier struct {
	send func(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error

	mu     sync.Mutex
	term   uint64 // in which commit was known
	commit uint64
	peers  map[raft.ServerID]*followerProgress
}

// followerProgress records what a follower has acknowledged and been sent.
type followerProgress struct {
	addr   raft.ServerAddress
	last   raft.AppendEntriesRequest // last acknowledged request, without entries; PrevLogEntry is its last index
	at     time.Time                 // when the follower last accepted a request
	commit uint64                    // highest commit index sent in the term of last
	busy   bool
}

// recordAck records a message that a follower accepted.
func (c *commitNotifier) recordAck(id raft.ServerID, addr raft.ServerAddress, args *raft.AppendEntriesRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	if p == nil {
		p = &followerProgress{}
		c.peers[id] = p
	}
	if args.Term < p.last.Term {
		return
	}
	p.at = time.Now()
	if args.Term > p.last.Term {
		p.commit = 0
	} else if args.PrevLogEntry+uint64(len(args.Entries)) < p.last.PrevLogEntry {
		return // superseded by a later request
	}
	p.addr = addr
	p.last = *args
	p.last.Entries = nil
	if n := len(args.Entries); n > 0 {
		p.last.PrevLogEntry, p.last.PrevLogTerm = args.Entries[n-1].Index, args.Entries[n-1].Term
	}
	p.commit = max(p.commit, args.LeaderCommitIndex)
	c.startNotifyLoopLocked(id, p) // these entries may have been committed without this follower
}

// resetFollower clears a follower's acknowledged position after a rejected append. Its disk may have been wiped or
// restored from an old copy.
func (c *commitNotifier) resetFollower(id raft.ServerID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.peers[id]; p != nil {
		p.last = raft.AppendEntriesRequest{}
	}
}

// lastAcked returns the last index that a follower acknowledged to the leader of term (0 if none), and when.
func (c *commitNotifier) lastAcked(id raft.ServerID, term uint64) (index uint64, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.peers[id]; p != nil && p.last.Term == term {
		return p.last.PrevLogEntry, p.at
	}
	return 0, time.Time{}
}

// followerAppendRequest is a follower and the request that continues its log.
type followerAppendRequest struct {
	id      raft.ServerID
	addr    raft.ServerAddress
	request raft.AppendEntriesRequest
}

// followersWithLastIndex returns the followers whose log is known to match that of the leader of term and to end at
// index.
func (c *commitNotifier) followersWithLastIndex(index, term uint64) (all []followerAppendRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, p := range c.peers {
		if p.last.Term != term || p.last.PrevLogEntry != index {
			continue
		}
		request := p.last
		if c.term == term {
			request.LeaderCommitIndex = max(request.LeaderCommitIndex, c.commit)
		}
		all = append(all, followerAppendRequest{id, p.addr, request})
	}
	return all
}

// notify sends the commit index to every follower that has not received it. term is the leader's Raft term. It does not
// block.
func (c *commitNotifier) notify(term, commit uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term < c.term {
		return
	}
	c.term, c.commit = term, max(c.commit, commit)
	for id, p := range c.peers {
		c.startNotifyLoopLocked(id, p)
	}
}

// commitIndexToSendLocked returns the commit index to send to p, capped at its acknowledged index, or 0 if there is
// nothing to send.
func (c *commitNotifier) commitIndexToSendLocked(p *followerProgress) uint64 {
	next := min(c.commit, p.last.PrevLogEntry)
	if p.last.Term != c.term || next <= p.commit {
		return 0
	}
	return next
}

func (c *commitNotifier) startNotifyLoopLocked(id raft.ServerID, p *followerProgress) {
	if !p.busy && c.commitIndexToSendLocked(p) > 0 {
		p.busy = true
		go c.notifyLoop(id, p)
	}
}

// notifyLoop sends notifications until the follower is up to date.
func (c *commitNotifier) notifyLoop(id raft.ServerID, p *followerProgress) {
	for {
		c.mu.Lock()
		commit := c.commitIndexToSendLocked(p)
		if commit == 0 {
			p.busy = false
			c.mu.Unlock()
			return
		}
		request, addr := p.last, p.addr
		p.commit = commit // count it as sent without retrying: Raft's own messages repeat the commit index
		c.mu.Unlock()
		request.LeaderCommitIndex = commit
		var response raft.AppendEntriesResponse
		_ = c.send(id, addr, &request, &response)
	}
}
