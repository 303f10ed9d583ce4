// Package transport carries Raft messages and guards against known bugs of hashicorp/raft v1.7.3. DESIGN.md lists the
// bugs and the guards.
package transport

import (
	"errors"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// InnerTransport is what a Transport wraps: *raft.NetworkTransport or *raft.InmemTransport. It must support pre-vote,
// because raft otherwise disables pre-vote with only a log line.
type InnerTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// Transport is a raft.Transport that disables unsafe features and forwards everything else:
//
//   - No heartbeat handler (hashicorp/raft#695): see SetHeartbeatHandler.
//   - No pipeline (hashicorp/raft#612, #611): see AppendEntriesPipeline.
//   - No commit index beyond the entries a request verifies: see AppendEntries.
//   - No growing backoff for an unreachable follower: see EnableFollowerBackoff.
//   - No request that is too large or too small for its follower: see sendAppendInParts.
//   - No failure because a pooled connection was closed: see send.
//   - Pre-vote and Close are forwarded.
//
// It is safe for concurrent use if the inner transport is.
type Transport struct {
	InnerTransport
	faults          FaultInjector
	commits         commitNotifier
	parallelAppends parallelAppendTracker
	sizer           appendSizer
	log             raft.LogStore // nil until WrapLog
	unreachable     *unreachableFollowers
	poolSize        int           // idle connections that the inner transport keeps per peer
	transferTimeout time.Duration // see StreamConfig
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// New wraps inner and takes ownership of it. faults may be nil.
func New(inner InnerTransport, faults FaultInjector) *Transport {
	if faults == nil {
		faults = noFaults{}
	}
	t := &Transport{InnerTransport: inner, faults: faults, unreachable: newUnreachableFollowers()}
	t.transferTimeout = defaultTimeout
	t.commits = commitNotifier{send: t.sendAppend, peers: map[raft.ServerID]*followerProgress{}}
	t.parallelAppends.peers = map[raft.ServerID]*parallelAppendRPC{}
	t.sizer = appendSizer{allowance: defaultAppendAllowance, followers: map[raft.ServerID]appendSize{}}
	return t
}

// WrapLog returns the log store for the raft instance that uses this transport. Call it once, before raft starts. The
// transport then sends new entries while the leader writes them (see parallelAppendLog), and reads the log to send a
// lagging follower more entries than raft asks for (see withCommittedEntries).
func (t *Transport) WrapLog(log raft.LogStore) raft.LogStore {
	t.log = log
	return &parallelAppendLog{LogStore: log, transport: t}
}

// SetHeartbeatHandler implements raft.Transport and ignores the handler. raft.NetworkTransport would call it on the
// connection's goroutine, where it changes term and state concurrently with raft's main loop; this has caused two
// leaders in one term and diverging logs (hashicorp/raft#695). Without it, heartbeats use the same channel as all other
// messages. The cost is that a follower waiting for its disk responds to heartbeats late. With pre-vote, that alone
// does not depose a leader.
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntriesPipeline implements raft.Transport and always reports that pipelining is unsupported. With pipelines,
// followers have stopped receiving entries while heartbeats continued (hashicorp/raft#612, grafana/pyroscope#5518).
// Batching provides the throughput instead. raft.NetworkTransport does the same for MaxRPCsInFlight = 1, but this
// method covers every inner transport and setting.
func (t *Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements raft.Transport. A follower of raft v1.7.3 commits up to min(leader's commit index, own last
// index), whereas the Raft paper specifies min(leader's commit index, index of the last new entry). A request without
// entries, built just before and sent just after a commit, would make a follower apply its divergent tail. The commit
// index is therefore capped at the last entry that the request verifies or carries. The next request carries the rest.
func (t *Transport) AppendEntries(
	id raft.ServerID,
	addr raft.ServerAddress,
	args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	if isHeartbeat(args) {
		return t.sendAppend(id, addr, args, resp)
	}
	term := args.Term
	if _, err := t.unreachable.awaitReachable(id, term); err != nil {
		return err
	}
	args, err := t.skipAckedEntries(id, args, resp)
	if err == nil && args == nil {
		return nil
	}
	if err == nil {
		err = t.sendAppendInParts(id, addr, args, resp)
	}
	if err != nil {
		t.unreachable.markUnreachable(id, term)
	}
	return err
}

// NotifyCommit sends the commit index to the followers that have acknowledged this leader's entries in term, without
// waiting for the next append. It does not block. See commitNotifier.
func (t *Transport) NotifyCommit(term, commit uint64) { t.commits.notify(term, commit) }

// sendAppend sends one AppendEntries request. It caps the commit index at the last entry that the request carries or
// checks against the follower's log.
func (t *Transport) sendAppend(
	id raft.ServerID,
	addr raft.ServerAddress,
	args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	kind := KindAppendEntries
	if isHeartbeat(args) {
		kind = KindHeartbeat
	}
	if verified := args.PrevLogEntry + uint64(len(args.Entries)); args.LeaderCommitIndex > verified {
		bounded := *args // copy: raft owns the request
		bounded.LeaderCommitIndex = verified
		args = &bounded
	}
	err := t.send(kind, id, addr, func() error { return t.InnerTransport.AppendEntries(id, addr, args, resp) })
	if err == nil && !resp.Success {
		t.commits.resetFollower(id)
	}
	return err
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(
	id raft.ServerID,
	addr raft.ServerAddress,
	args *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse,
) error {
	return t.send(KindVote, id, addr, func() error { return t.InnerTransport.RequestVote(id, addr, args, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(
	id raft.ServerID,
	addr raft.ServerAddress,
	args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse,
) error {
	return t.send(KindPreVote, id, addr, func() error { return t.InnerTransport.RequestPreVote(id, addr, args, resp) })
}

// TimeoutNow implements raft.Transport. It gives up early, because Raft rejects all entries until it returns. The
// message may still arrive later.
func (t *Transport) TimeoutNow(
	id raft.ServerID,
	addr raft.ServerAddress,
	args *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse,
) error {
	var response raft.TimeoutNowResponse // the call can outlive resp
	call := func() error { return t.InnerTransport.TimeoutNow(id, addr, args, &response) }
	sent := make(chan error, 1)
	go func() { sent <- t.send(KindTimeoutNow, id, addr, call) }()
	select {
	case err := <-sent:
		*resp = response
		return err
	case <-time.After(t.transferTimeout):
		return os.ErrDeadlineExceeded
	}
}

// send makes one call, applying the request and response faults.
//
// After a peer restarts, each pooled connection to it fails once, and raft would lose an election round for each. The
// call is therefore repeated until it gets a new connection. Raft tolerates duplicate messages. A snapshot is not
// repeated, because its reader is consumed.
func (t *Transport) send(kind MessageKind, id raft.ServerID, addr raft.ServerAddress, call func() error) error {
	message := Message{Kind: kind, From: t.LocalAddr(), To: addr, ToID: id}
	if err := t.faults.Request(message); err != nil {
		return err
	}
	err := call()
	for stale := 0; stale < t.poolSize && kind != KindSnapshot && isClosedByPeer(err); stale++ {
		err = call()
	}
	if err != nil {
		return err
	}
	if err := t.faults.Response(message); err != nil {
		return err
	}
	t.unreachable.markReachable(id)
	return nil
}

// isClosedByPeer reports whether err means that the other side had closed or reset the connection.
func isClosedByPeer(err error) bool {
	var codecErr interface{ Cause() error } // the msgpack codec wraps errors without Unwrap
	if errors.As(err, &codecErr) {
		err = codecErr.Cause()
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE)
}

// isHeartbeat recognizes a heartbeat in the same way as raft.NetworkTransport.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}
