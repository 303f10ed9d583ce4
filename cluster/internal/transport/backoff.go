package transport

import (
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// waitPollInterval is how often a send that is blocked on an unreachable follower checks whether its message is still
// needed.
const waitPollInterval = 50 * time.Millisecond

var (
	errClosed        = errors.New("the transport is closed")
	errNotNeeded     = errors.New("this node is no longer the leader, or the follower was removed")
	errStaleSnapshot = errors.New("the follower is reachable again: send it the latest snapshot")
)

// IsLeaderOfPeerFunc reports whether this node is the leader in term and id is its follower. It is called concurrently
// and must not block.
type IsLeaderOfPeerFunc func(id raft.ServerID, term uint64) bool

// unreachableFollowers holds the followers that did not respond to the last append or snapshot.
//
// Raft backs off exponentially after each failure, up to 10.24 s (replicateTo, failureWait and maxFailureScale), so a
// recovered follower could get no entries for that long. Instead, the next message to an unreachable follower waits
// here for any response from it, typically to a heartbeat. Raft sees one failure per outage, and its backoff stays at
// 10 ms.
type unreachableFollowers struct {
	needed IsLeaderOfPeerFunc // nil disables waiting
	closed chan struct{}
	once   sync.Once

	mu    sync.Mutex
	peers map[raft.ServerID]unreachablePeer
}

type unreachablePeer struct {
	term      uint64        // Raft term in which the send failed; a new term retries immediately
	responded chan struct{} // closed on the next response
}

func newUnreachableFollowers() *unreachableFollowers {
	return &unreachableFollowers{closed: make(chan struct{}), peers: map[raft.ServerID]unreachablePeer{}}
}

// markUnreachable records that a message to id failed in term.
func (u *unreachableFollowers) markUnreachable(id raft.ServerID, term uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	p, down := u.peers[id]
	if !down {
		p.responded = make(chan struct{})
	}
	p.term = max(p.term, term)
	u.peers[id] = p
}

// markReachable records a response from id and releases the messages waiting for it.
func (u *unreachableFollowers) markReachable(id raft.ServerID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if p, down := u.peers[id]; down {
		close(p.responded)
		delete(u.peers, id)
	}
}

// has reports whether id is unreachable in term.
func (u *unreachableFollowers) has(id raft.ServerID, term uint64) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	p, down := u.peers[id]
	return down && p.term == term
}

// awaitReachable blocks until a message of term may be sent to id, and reports whether it had to wait. It fails when
// the transport closes, and soon after the message is no longer needed, so that raft can stop the sending goroutine.
func (u *unreachableFollowers) awaitReachable(id raft.ServerID, term uint64) (waited bool, err error) {
	u.mu.Lock()
	p, down := u.peers[id]
	u.mu.Unlock()
	if !down || p.term != term || u.needed == nil || !u.needed(id, term) {
		return false, nil
	}
	tick := time.NewTicker(waitPollInterval)
	defer tick.Stop()
	for {
		select {
		case <-p.responded:
			return true, nil
		case <-u.closed:
			return true, errClosed
		case <-tick.C:
			if !u.needed(id, term) {
				return true, errNotNeeded
			}
		}
	}
}

// EnableFollowerBackoff makes messages to an unreachable follower wait for its next response, as long as replicates
// returns true. Otherwise they fail immediately. Call it before passing the transport to raft.
func (t *Transport) EnableFollowerBackoff(replicates IsLeaderOfPeerFunc) {
	t.unreachable.needed = replicates
}

// IsUnreachable reports whether the last append or snapshot to a follower failed in term, with no response since.
func (t *Transport) IsUnreachable(id raft.ServerID, term uint64) bool {
	return t.unreachable.has(id, term)
}

// LastAcked returns the last index that a follower has acknowledged to the leader of term (0 if none), and when.
// Raft keeps sending appends to a responsive follower even without new entries.
func (t *Transport) LastAcked(id raft.ServerID, term uint64) (index uint64, at time.Time) {
	return t.commits.lastAcked(id, term)
}

// Close implements raft.WithClose. It releases all waiting messages.
func (t *Transport) Close() error {
	t.unreachable.once.Do(func() { close(t.unreachable.closed) })
	return t.InnerTransport.Close()
}

// InstallSnapshot implements raft.Transport. After waiting for the follower it fails once, so that raft retries with
// its latest snapshot.
func (t *Transport) InstallSnapshot(
	id raft.ServerID, addr raft.ServerAddress,
	args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if waited, err := t.unreachable.awaitReachable(id, args.Term); err != nil {
		return err
	} else if waited {
		return errStaleSnapshot
	}
	err := t.send(KindSnapshot, id, addr,
		func() error { return t.InnerTransport.InstallSnapshot(id, addr, args, resp, data) })
	if err != nil {
		t.unreachable.markUnreachable(id, args.Term)
	}
	return err
}
