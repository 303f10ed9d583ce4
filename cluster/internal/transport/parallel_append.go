package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// maxAckAge is how old a cached follower response may be and still be returned to raft, which treats it as a sign that
// the follower is alive.
const maxAckAge = 100 * time.Millisecond

// parallelAppendLog lets followers write new entries while the leader writes them. Raft sends entries only after its
// own write and therefore waits for two disks in sequence. This wrapper sends them immediately to each follower known
// to have all earlier entries. When raft sends them later, it gets the cached response.
//
// This is safe because an entry is committed once a majority has written it, and raft counts the leader only after its
// own write. See section 10.2.1 of the Raft thesis, and docs/adr/0097.
type parallelAppendLog struct {
	raft.LogStore
	transport *Transport
}

// StoreLogs implements raft.LogStore.
func (l *parallelAppendLog) StoreLogs(logs []*raft.Log) error {
	l.transport.replicateBeforeLocalWrite(logs)
	return l.LogStore.StoreLogs(logs)
}

// parallelAppendTracker holds, per follower, the latest AppendEntries request that was sent early, in parallel with the
// leader's own disk write.
type parallelAppendTracker struct {
	mu    sync.Mutex
	peers map[raft.ServerID]*parallelAppendRPC
}

type parallelAppendRPC struct {
	term, last uint64        // of the newest entry
	done       chan struct{} // closed when the RPC has finished
	err        error         // valid once done is closed
}

func (t *parallelAppendTracker) set(id raft.ServerID, sent *parallelAppendRPC) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.peers[id] = sent
}

func (t *parallelAppendTracker) get(id raft.ServerID) *parallelAppendRPC {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.peers[id]
}

func (t *parallelAppendTracker) remove(id raft.ServerID, sent *parallelAppendRPC) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peers[id] == sent {
		delete(t.peers, id)
	}
}

// replicateBeforeLocalWrite sends new entries to the followers without blocking. Raft calls it on its main loop, as
// leader and as follower.
//
// Configuration changes are not sent early: for a moment after its own write, raft counts acknowledgments against the
// old configuration, and the followers' responses could arrive by then.
func (t *Transport) replicateBeforeLocalWrite(logs []*raft.Log) {
	if len(logs) == 0 || t.unreachable.needed == nil || logs[0].Type == raft.LogConfiguration {
		return
	}
	if countEntriesWithin(logs, unsplitBytes) < len(logs) {
		return // sendAppendInParts sends them after the write
	}
	first, newest := logs[0], logs[len(logs)-1]
	for _, f := range t.commits.followersWithLastIndex(first.Index-1, newest.Term) {
		if !t.unreachable.needed(f.id, newest.Term) || t.IsUnreachable(f.id, newest.Term) {
			continue
		}
		f.request.Entries = make([]*raft.Log, len(logs))
		for i, log := range logs {
			entry := *log // copy: an in-memory transport would share the pointer
			f.request.Entries[i] = &entry
		}
		sent := &parallelAppendRPC{term: newest.Term, last: newest.Index, done: make(chan struct{})}
		t.parallelAppends.set(f.id, sent)
		go func() {
			defer close(sent.done)
			var response raft.AppendEntriesResponse
			sent.err = t.sendAppend(f.id, f.addr, &f.request, &response)
			if sent.err == nil && isAccepted(&f.request, &response) {
				t.commits.recordAck(f.id, f.addr, &f.request)
			}
		}()
	}
}

// skipAckedEntries handles entries that were sent early: during the leader's write, or with those before them. It
// waits for their response, and returns the request that remains to be sent:
//
//   - args, if these entries were not sent early or the follower did not accept them
//   - a request without entries, if the response is too old
//   - nil otherwise, with resp filled in
func (t *Transport) skipAckedEntries(
	id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (*raft.AppendEntriesRequest, error) {
	if len(args.Entries) == 0 {
		return args, nil
	}
	newest := args.Entries[len(args.Entries)-1]
	index, at := t.commits.lastAcked(id, args.Term)
	if index < newest.Index { // otherwise newer entries may already be in flight
		if err := t.awaitParallelAppendResponse(id, args.Term, newest.Index); err != nil {
			return nil, err
		}
		index, at = t.commits.lastAcked(id, args.Term)
	}
	switch {
	case index < newest.Index:
		return args, nil
	case time.Since(at) > maxAckAge:
		rest := *args // copy: raft still uses the request
		rest.PrevLogEntry = newest.Index
		rest.PrevLogTerm = newest.Term
		rest.Entries = nil
		return &rest, nil
	}
	*resp = raft.AppendEntriesResponse{RPCHeader: args.RPCHeader, Term: args.Term, LastLog: index, Success: true}
	return nil, nil
}

// awaitParallelAppendResponse waits for follower id's response to the entries that were sent in parallel with the
// leader's disk write, if they include index.
func (t *Transport) awaitParallelAppendResponse(id raft.ServerID, term, index uint64) error {
	sent := t.parallelAppends.get(id)
	if sent == nil || sent.term != term || sent.last < index {
		return nil
	}
	<-sent.done
	if sent.err != nil {
		t.parallelAppends.remove(id, sent) // raft retries
	}
	return sent.err
}
