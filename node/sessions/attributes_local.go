package sessions

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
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
	byOwner   map[localOwner]int // parts of used
	byGroup   map[localGroup]int // parts of used
	bySession map[session.ID]localEntry
}

// localEntry is one session's part of localAttributes.
type localEntry struct {
	owner      localOwner
	attributes []localAttribute // immutable. A map would keep the capacity that it once needed.
}

type localAttribute struct {
	name  string
	value json.RawMessage
}

// newLocalEntry copies the attributes to memory of their exact size.
func newLocalEntry(owner localOwner, attributes session.Attributes) localEntry {
	e := localEntry{owner: owner, attributes: make([]localAttribute, 0, len(attributes))}
	for name, value := range attributes {
		e.attributes = append(e.attributes, localAttribute{name: strings.Clone(name), value: slices.Clone(value)})
	}
	return e
}

// toMap returns a new map that shares the values; never nil.
func (e localEntry) toMap() session.Attributes {
	attributes := make(session.Attributes, len(e.attributes))
	for _, a := range e.attributes {
		attributes[a.name] = a.value
	}
	return attributes
}

// localOwner names the shares that a session's attributes count towards.
type localOwner struct {
	user  string // "" = anonymous
	group localGroup
}

// localGroup is the sessions that the services of a policy have created. Services can name any user, so the users'
// shares do not bound them. Anybody can make a service create anonymous sessions, so these are a group of their own.
// The zero value is the sessions that users have created.
type localGroup struct {
	policy    string
	anonymous bool
}

func newLocalOwner(user, policy string, isFromService bool) localOwner {
	if user != "" && !isFromService {
		return localOwner{user: user}
	}
	return localOwner{user: user, group: localGroup{policy: policy, anonymous: user == ""}}
}

// payloadBytes returns the bytes of the names and values.
func (e localEntry) payloadBytes() (n int) {
	for _, a := range e.attributes {
		n += len(a.name) + len(a.value)
	}
	return n
}

// memoryBytes returns what the entry is charged.
func (e localEntry) memoryBytes() int {
	if len(e.attributes) == 0 {
		return 0
	}
	return (1+len(e.attributes))*localOverheadBytes + e.payloadBytes()
}

// get returns a session's attributes; never nil.
func (l *localAttributes) get(id session.ID) session.Attributes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bySession[id].toMap()
}

// sizeOf returns the bytes of the names and values of a session's attributes.
func (l *localAttributes) sizeOf(id session.ID) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bySession[id].payloadBytes()
}

// patch merges a canonical patch into the attributes of a session. After CodeTooLarge or CodeOverloaded nothing
// has changed.
func (l *localAttributes) patch(id session.ID, owner localOwner, patch session.AttributePatch) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.bySession[id]
	merged := before.toMap()
	maps.Copy(merged, session.Attributes(patch))
	maps.DeleteFunc(merged, func(_ string, value json.RawMessage) bool { return contract.IsDeletion(value) })
	after := newLocalEntry(owner, merged)
	if err := l.checkLimits(before, after); err != nil {
		return err
	}
	if growth := after.memoryBytes() - before.memoryBytes(); growth > 0 {
		if err := l.checkRoomLocked(owner, growth); err != nil {
			return err
		}
	}
	l.removeLocked(id)
	if len(after.attributes) > 0 {
		l.bySession[id] = after
		l.chargeLocked(owner, after.memoryBytes())
	}
	l.count.Store(int64(len(l.bySession)))
	return nil
}

func (l *localAttributes) checkRoomLocked(owner localOwner, growth int) error {
	if l.used+growth > l.maxBytes {
		return session.Errorf(
			session.CodeOverloaded,
			"this node's memory limit for local attributes is reached (%d bytes); nothing was changed. Memory is freed as "+
				"sessions end",
			l.maxBytes,
		)
	}
	if share := l.userShare(); owner.user != "" && l.byOwner[owner]+growth > share {
		return errLocalShareUsedUp("this user", share)
	}
	held := l.byGroup[owner.group]
	if share := l.groupShare(l.used - held); owner.group != (localGroup{}) && held+growth > share {
		return errLocalShareUsedUp("the services of the policy "+owner.group.policy, share)
	}
	return nil
}

func errLocalShareUsedUp(holder string, shareBytes int) error {
	return session.Errorf(session.CodeOverloaded,
		"this node's memory for local attributes has %d bytes for %s, which are used up; nothing was changed. "+
			"Memory is freed as sessions end", shareBytes, holder)
}

// userShare returns how many bytes the sessions of a user may hold in each localGroup: a 32nd of the limit. With one
// share for all groups, a service could make the user's logins under other policies fail.
func (l *localAttributes) userShare() int { return max(l.fullSessionBytes(), l.maxBytes/32) }

// groupShare returns how many bytes a localGroup may hold: three quarters of what the others leave.
func (l *localAttributes) groupShare(othersBytes int) int {
	return max(l.fullSessionBytes(), (l.maxBytes-othersBytes)/4*3)
}

// fullSessionBytes is the smallest share.
func (l *localAttributes) fullSessionBytes() int {
	return l.maxSessionBytes + (1+session.MaxAttributes)*localOverheadBytes
}

func (l *localAttributes) removeLocked(id session.ID) {
	entry := l.bySession[id]
	delete(l.bySession, id)
	l.chargeLocked(entry.owner, -entry.memoryBytes())
}

// chargeLocked adds bytes, which may be negative, to the memory in use and to the owner's parts of it.
func (l *localAttributes) chargeLocked(owner localOwner, bytes int) {
	l.used += bytes
	l.byOwner[owner] += bytes
	if l.byOwner[owner] == 0 {
		delete(l.byOwner, owner)
	}
	l.byGroup[owner.group] += bytes
	if l.byGroup[owner.group] == 0 {
		delete(l.byGroup, owner.group)
	}
}

// checkLimits applies the limits of replicated attributes.
func (l *localAttributes) checkLimits(before, after localEntry) error {
	maxBytes := max(l.maxSessionBytes, before.payloadBytes())
	if len(after.attributes) > session.MaxAttributes || after.payloadBytes() > maxBytes {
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
	for _, id := range l.sessionIDs() {
		if !alive(id) {
			l.drop(id)
		}
	}
}

func (l *localAttributes) sessionIDs() []session.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.bySession))
}

// defragment replaces all attributes with copies. These fill the gaps of a few spans, and Go frees the others.
func (l *localAttributes) defragment() {
	for _, id := range l.sessionIDs() {
		l.relocate(id)
	}
}

func (l *localAttributes) relocate(id session.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if entry, found := l.bySession[id]; found {
		l.bySession[id] = newLocalEntry(entry.owner, entry.toMap())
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
		maxBytes: limit, maxSessionBytes: maxSessionBytes,
		byOwner: map[localOwner]int{}, byGroup: map[localGroup]int{}, bySession: map[session.ID]localEntry{},
	}
}
