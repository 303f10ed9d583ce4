package sessions

import (
	"encoding/json"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// localAttributes stores the node-local attributes of sessions whose policy has session.AttributesLocal. They are
// dropped when the session is removed and lost when the node stops.
type localAttributes struct {
	maxBytes        int // for all sessions
	maxSessionBytes int

	count     atomic.Int64 // number of sessions; lets drop skip the lock when there are none
	mu        sync.Mutex
	used      int
	bySession map[session.ID]session.Attributes // the inner maps are immutable
}

// get returns a session's attributes; never nil.
func (l *localAttributes) get(id session.ID) session.Attributes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.getLocked(id))
}

func (l *localAttributes) getLocked(id session.ID) session.Attributes {
	if a, found := l.bySession[id]; found {
		return a
	}
	return session.Attributes{}
}

// patch merges a canonical patch into a session's attributes. After CodeTooLarge or CodeOverloaded nothing has changed.
func (l *localAttributes) patch(id session.ID, patch session.AttributePatch) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.getLocked(id)
	after := maps.Clone(before)
	maps.Copy(after, session.Attributes(patch))
	maps.DeleteFunc(after, func(_ string, value json.RawMessage) bool { return contract.IsDeletion(value) })
	if err := l.checkLimits(before, after); err != nil {
		return err
	}
	grown := l.used - localMemoryBytes(before) + localMemoryBytes(after)
	if grown > l.maxBytes && grown > l.used {
		return session.Errorf(
			session.CodeOverloaded,
			"this node's memory limit for local attributes is reached (%d bytes); nothing was changed. Memory is freed as "+
				"sessions end",
			l.maxBytes,
		)
	}
	l.used = grown
	if len(after) == 0 {
		delete(l.bySession, id)
	} else {
		l.bySession[id] = after
	}
	l.count.Store(int64(len(l.bySession)))
	return nil
}

// checkLimits applies the limits of replicated attributes.
func (l *localAttributes) checkLimits(before, after session.Attributes) error {
	if len(after) > session.MaxAttributes || payloadBytes(after) > max(l.maxSessionBytes, payloadBytes(before)) {
		return contract.ErrAttributeQuotaExceeded(l.maxSessionBytes)
	}
	return nil
}

// drop deletes a session's attributes.
func (l *localAttributes) drop(id session.ID) {
	if l.count.Load() == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.used -= localMemoryBytes(l.bySession[id])
	delete(l.bySession, id)
	l.count.Store(int64(len(l.bySession)))
}

// retain deletes the attributes of all sessions that no longer exist.
func (l *localAttributes) retain(alive func(session.ID) bool) {
	l.mu.Lock()
	ids := make([]session.ID, 0, len(l.bySession))
	for id := range l.bySession {
		ids = append(ids, id)
	}
	l.mu.Unlock()
	for _, id := range ids {
		if !alive(id) {
			l.drop(id)
		}
	}
}

// usage returns the number of sessions with local attributes and their size in bytes.
func (l *localAttributes) usage() (sessions, bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.bySession), l.used
}

// localOverheadBytes approximates the memory overhead per session and per attribute.
const localOverheadBytes = 128

func newLocalAttributes(limit, maxSessionBytes int) *localAttributes {
	return &localAttributes{
		maxBytes: limit, maxSessionBytes: maxSessionBytes, bySession: map[session.ID]session.Attributes{},
	}
}

func payloadBytes(a session.Attributes) (n int) {
	for name, value := range a {
		n += len(name) + len(value)
	}
	return n
}

func localMemoryBytes(a session.Attributes) (n int) {
	if len(a) == 0 {
		return 0
	}
	n = localOverheadBytes
	for name, value := range a {
		n += localOverheadBytes + len(name) + len(value)
	}
	return n
}
