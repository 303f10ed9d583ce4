package transport

import (
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// silenceCheck is how often a message that waits for its follower looks whether anybody still needs it.
const silenceCheck = 50 * time.Millisecond

var (
	errClosed     = errors.New("the transport is closed")
	errNotNeeded  = errors.New("this node leads no more, or the follower was removed")
	errAnswerOnly = errors.New("the follower answers again: send it the newest snapshot")
)

// Replicates reports whether this node leads in term and has id as a follower. It is called by several goroutines at
// once and must not block.
type Replicates func(id raft.ServerID, term uint64) bool

// silences holds the followers that did not answer the last entries or snapshot.
//
// After each failure raft waits longer before it tries again, up to 10.24 s (replicateTo, failureWait and
// maxFailureScale). A follower that comes back would get no entries for so long. So the next message to a silent
// follower waits here for any answer of that follower, which heartbeats bring. Raft sees one failure for each absence,
// and its pause stays at 10 ms.
type silences struct {
	needed Replicates // nil = nobody waits
	closed chan struct{}
	once   sync.Once

	mu    sync.Mutex
	peers map[raft.ServerID]silentPeer
}

type silentPeer struct {
	term     uint64        // of the leadership that found it silent: a new one tries at once
	answered chan struct{} // closed with the next answer
}

func newSilences() *silences {
	return &silences{closed: make(chan struct{}), peers: map[raft.ServerID]silentPeer{}}
}

// begin notes that id did not take a message of term.
func (s *silences) begin(id raft.ServerID, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, silent := s.peers[id]
	if !silent {
		p.answered = make(chan struct{})
	}
	p.term = max(p.term, term)
	s.peers[id] = p
}

// end notes an answer of id and lets the messages to it go on.
func (s *silences) end(id raft.ServerID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p, silent := s.peers[id]; silent {
		close(p.answered)
		delete(s.peers, id)
	}
}

// has reports whether id is silent in term.
func (s *silences) has(id raft.ServerID, term uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, silent := s.peers[id]
	return silent && p.term == term
}

// wait returns when a message of term may go to id, and whether it had to wait. It fails when the transport closes, and
// soon after the message has lost its purpose: then raft wants to end the goroutine that sends it.
func (s *silences) wait(id raft.ServerID, term uint64) (waited bool, err error) {
	s.mu.Lock()
	p, silent := s.peers[id]
	s.mu.Unlock()
	if !silent || p.term != term || s.needed == nil || !s.needed(id, term) {
		return false, nil
	}
	tick := time.NewTicker(silenceCheck)
	defer tick.Stop()
	for {
		select {
		case <-p.answered:
			return true, nil
		case <-s.closed:
			return true, errClosed
		case <-tick.C:
			if !s.needed(id, term) {
				return true, errNotNeeded
			}
		}
	}
}

// WaitForFollowers makes messages to a follower that does not answer wait for its next answer, as long as replicates
// says that they are needed. Without it they fail at once. Call it before raft gets the transport.
func (t *Transport) WaitForFollowers(replicates Replicates) { t.silences.needed = replicates }

// Silent reports whether a follower failed to answer this leader's last entries or snapshot, and nothing since.
func (t *Transport) Silent(id raft.ServerID, term uint64) bool { return t.silences.has(id, term) }

// Acknowledged returns the last entry that a follower is known to hold as the leader of term has it, and when it said
// so; 0 = none yet. Raft asks a follower that answers again and again, also without new entries.
func (t *Transport) Acknowledged(id raft.ServerID, term uint64) (index uint64, at time.Time) {
	return t.commits.newest(id, term)
}

// Close implements raft.WithClose. It ends all waiting.
func (t *Transport) Close() error {
	t.silences.once.Do(func() { close(t.silences.closed) })
	return t.Inner.Close()
}

// InstallSnapshot implements raft.Transport. After waiting for the follower it fails once, because raft has a newer
// snapshot by then, and opens it when it tries again.
func (t *Transport) InstallSnapshot(
	id raft.ServerID, addr raft.ServerAddress,
	args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if waited, err := t.silences.wait(id, args.Term); err != nil {
		return err
	} else if waited {
		return errAnswerOnly
	}
	err := t.send(KindSnapshot, id, addr, func() error { return t.Inner.InstallSnapshot(id, addr, args, resp, data) })
	if err != nil {
		t.silences.begin(id, args.Term)
	}
	return err
}
