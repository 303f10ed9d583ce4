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
	byUser    map[string]int // the parts of used; "" = anonymous sessions
	bySession map[session.ID]localEntry
}

// localEntry is one session's part of localAttributes.
type localEntry struct {
	user       string
	attributes session.Attributes // immutable
}

// get returns a session's attributes; never nil.
func (l *localAttributes) get(id session.ID) session.Attributes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.getLocked(id))
}

func (l *localAttributes) getLocked(id session.ID) session.Attributes {
	if entry, found := l.bySession[id]; found {
		return entry.attributes
	}
	return session.Attributes{}
}

// patch merges a canonical patch into the attributes of a user's session. After CodeTooLarge or CodeOverloaded nothing
// has changed.
func (l *localAttributes) patch(id session.ID, user string, patch session.AttributePatch) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.getLocked(id)
	after := maps.Clone(before)
	maps.Copy(after, session.Attributes(patch))
	maps.DeleteFunc(after, func(_ string, value json.RawMessage) bool { return contract.IsDeletion(value) })
	if err := l.checkLimits(before, after); err != nil {
		return err
	}
	if growth := localMemoryBytes(after) - localMemoryBytes(before); growth > 0 {
		if err := l.checkRoomLocked(user, growth); err != nil {
			return err
		}
	}
	l.removeLocked(id)
	if len(after) > 0 {
		l.bySession[id] = localEntry{user: user, attributes: after}
		l.used += localMemoryBytes(after)
		l.byUser[user] += localMemoryBytes(after)
	}
	l.count.Store(int64(len(l.bySession)))
	return nil
}

func (l *localAttributes) checkRoomLocked(user string, growth int) error {
	if l.used+growth > l.maxBytes {
		return session.Errorf(
			session.CodeOverloaded,
			"this node's memory limit for local attributes is reached (%d bytes); nothing was changed. Memory is freed as "+
				"sessions end",
			l.maxBytes,
		)
	}
	if share := l.shareOf(user); l.byUser[user]+growth > share {
		return session.Errorf(session.CodeOverloaded,
			"this user's share of the node's memory for local attributes is used up (%d bytes); nothing was changed. "+
				"Memory is freed as sessions end", share)
	}
	return nil
}

// shareOf returns how many bytes the sessions of a user may hold: a 32nd of the limit, but enough for one full session.
// Anonymous sessions together get three quarters, because anybody can make an application create them.
func (l *localAttributes) shareOf(user string) int {
	fullSession := l.maxSessionBytes + (1+session.MaxAttributes)*localOverheadBytes
	if user == "" {
		return max(fullSession, l.maxBytes/4*3)
	}
	return max(fullSession, l.maxBytes/32)
}

func (l *localAttributes) removeLocked(id session.ID) {
	entry := l.bySession[id]
	delete(l.bySession, id)
	l.used -= localMemoryBytes(entry.attributes)
	l.byUser[entry.user] -= localMemoryBytes(entry.attributes)
	if l.byUser[entry.user] == 0 {
		delete(l.byUser, entry.user)
	}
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
	l.removeLocked(id)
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
		maxBytes: limit, maxSessionBytes: maxSessionBytes, byUser: map[string]int{}, bySession: map[session.ID]localEntry{},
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
