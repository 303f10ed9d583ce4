package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// proofAge is how old a follower's answer may be when raft gets it: raft takes it for a sign of life.
const proofAge = 100 * time.Millisecond

// StoringEarly wraps the log of a raft that uses this transport, so that followers write new entries while the leader
// writes them. Raft sends entries only after its own write, and so waits for two disks in turn. Here, they go at once
// to each follower that is known to have all that is older. When raft sends them, it gets the answer that is there.
//
// An entry is committed when a majority has written it, and raft counts the leader only after its own write. So this is
// safe: see section 10.2.1 of the Raft thesis, and docs/adr/0097.
func (t *Transport) StoringEarly(log raft.LogStore) raft.LogStore {
	return &earlyLog{LogStore: log, transport: t}
}

type earlyLog struct {
	raft.LogStore
	transport *Transport
}

// StoreLogs implements raft.LogStore.
func (l *earlyLog) StoreLogs(logs []*raft.Log) error {
	l.transport.sendEarly(logs)
	return l.LogStore.StoreLogs(logs)
}

// early holds the newest entries that each follower was sent before raft asked for that.
type early struct {
	mu    sync.Mutex
	peers map[raft.ServerID]*earlyEntries
}

type earlyEntries struct {
	term, last uint64        // of the newest entry
	done       chan struct{} // closed when the follower has answered, or did not
	err        error         // read it when done is closed
}

func (e *early) note(id raft.ServerID, sent *earlyEntries) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.peers[id] = sent
}

func (e *early) of(id raft.ServerID) *earlyEntries {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.peers[id]
}

func (e *early) forget(id raft.ServerID, sent *earlyEntries) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.peers[id] == sent {
		delete(e.peers, id)
	}
}

// sendEarly returns at once. Raft calls it on its main loop, as a leader and as a follower.
//
// A change of members does not go early. For a moment after its own write, raft counts the old members' votes for it,
// and followers' answers could be there by then.
func (t *Transport) sendEarly(logs []*raft.Log) {
	if len(logs) == 0 || t.silences.needed == nil || logs[0].Type == raft.LogConfiguration {
		return
	}
	first, newest := logs[0], logs[len(logs)-1]
	for _, f := range t.commits.holding(first.Index-1, newest.Term) {
		if !t.silences.needed(f.id, newest.Term) || t.Silent(f.id, newest.Term) {
			continue
		}
		f.request.Entries = make([]*raft.Log, len(logs))
		for i, log := range logs {
			entry := *log // a copy, as a transport in memory gives the follower this very one
			f.request.Entries[i] = &entry
		}
		sent := &earlyEntries{term: newest.Term, last: newest.Index, done: make(chan struct{})}
		t.early.note(f.id, sent)
		go func() {
			defer close(sent.done)
			var response raft.AppendEntriesResponse
			sent.err = t.append(f.id, f.addr, &f.request, &response)
			if sent.err == nil && response.Success && response.Term == f.request.Term {
				t.commits.acknowledged(f.id, f.addr, &f.request)
			}
		}()
	}
}

// answeredEarly waits for the answer to entries that a follower was sent early. It returns what is still to be sent:
// the same request if they were not these, or if the follower did not take them; one without entries if the answer is
// old; and nil with a response otherwise.
func (t *Transport) answeredEarly(
	id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (*raft.AppendEntriesRequest, error) {
	if len(args.Entries) == 0 {
		return args, nil
	}
	newest := args.Entries[len(args.Entries)-1]
	index, at := t.commits.newest(id, args.Term)
	if index < newest.Index { // else newer entries may be on their way already
		if err := t.awaitEarly(id, args.Term, newest.Index); err != nil {
			return nil, err
		}
		index, at = t.commits.newest(id, args.Term)
	}
	switch {
	case index < newest.Index:
		return args, nil
	case time.Since(at) > proofAge:
		rest := *args // a copy, as raft goes on using the request
		rest.PrevLogEntry, rest.PrevLogTerm, rest.Entries = newest.Index, newest.Term, nil
		return &rest, nil
	}
	*resp = raft.AppendEntriesResponse{RPCHeader: args.RPCHeader, Term: args.Term, LastLog: index, Success: true}
	return nil, nil
}

// awaitEarly waits until a follower has answered the entries that it was sent early, if that of index is among them.
func (t *Transport) awaitEarly(id raft.ServerID, term, index uint64) error {
	sent := t.early.of(id)
	if sent == nil || sent.term != term || sent.last < index {
		return nil
	}
	<-sent.done
	if sent.err != nil {
		t.early.forget(id, sent) // raft tries again
	}
	return sent.err
}
