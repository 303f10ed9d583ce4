package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func newSessionImportBatch() *sessionImportBatch {
	return &sessionImportBatch{
		byID: map[session.ID]*sessionRec{}, keys: map[session.KeyHash]bool{}, numbers: map[userSlot]uint64{},
		delegated: map[session.ID]int{},
	}
}

// sessionImportBatch holds the sessions that an import command has validated and will insert together. Loading a
// snapshot inserts each session immediately, so there the batch stays empty.
type sessionImportBatch struct {
	sessions  []*decodedSession
	byID      map[session.ID]*sessionRec
	keys      map[session.KeyHash]bool // including retired ones
	numbers   map[userSlot]uint64      // the highest of each user
	delegated map[session.ID]int       // the number of delegated sessions of each parent
}

func (b *sessionImportBatch) add(n *decodedSession) {
	b.sessions = append(b.sessions, n)
	b.byID[n.rec.id] = &n.rec
	b.keys[n.rec.key] = true
	b.numbers[n.rec.user] = n.rec.number
	b.delegated[n.relations.parent]++
	for _, k := range n.history.retired {
		b.keys[k.hash] = true
	}
}

// check validates a session against those in the state and in the batch. The state must not have its id.
func (b *sessionImportBatch) check(s *state, n *decodedSession) *session.Error {
	switch {
	case b.byID[n.rec.id] != nil:
		return session.Invalid("id", "occurs twice")
	case n.rec.number <= max(b.numbers[n.rec.user], s.highestSessionNumberOfUser(n.rec.user)):
		return session.Invalid("number", "is not above those of the user's earlier sessions")
	case s.sessions.n+len(b.sessions) >= maxSessions:
		return reject.ClusterLimit("sessions")
	}
	if err := b.checkParent(s, n); err != nil {
		return err
	}
	for i := range len(n.history.retired) + 1 {
		key := n.rec.key
		if i < len(n.history.retired) {
			key = n.history.retired[i].hash
		}
		first := n.history.find(key)
		isRepeatedInHistory := first >= 0 && first < i
		if b.keys[key] || isRepeatedInHistory {
			return session.Invalid("key_hash", "occurs twice")
		}
		if s.sessions.isKeyTaken(key) {
			return errImportedRecordConflict("key_hash")
		}
	}
	return nil
}

// checkParent checks that a delegated session is one that its parent can have created.
func (b *sessionImportBatch) checkParent(s *state, n *decodedSession) *session.Error {
	r, id := &n.rec, n.relations.parent
	if id.IsZero() == r.isDelegated() {
		return session.Invalid("parent", "must be set exactly with the method delegation")
	}
	if !r.isDelegated() {
		return nil
	}
	parent, siblings := b.byID[id], b.delegated[id]
	if slot := s.sessions.findByID(id); slot != 0 {
		parent = s.sessions.at(slot)
		siblings += len(s.sessions.delegated.Get(slot))
	}
	var reason string
	switch {
	case parent == nil:
		reason = "does not precede its delegated session"
	case parent.isDelegated() || parent.belongsToApplication():
		reason = "is a delegated session or a session key"
	case siblings >= contract.MaxDelegatedSessions:
		reason = "has too many delegated sessions"
	case parent.user != r.user || parent.policy != r.policy || parent.isPermanent() != r.isPermanent():
		reason = "differs in its user, policy or permanence"
	case r.hasIdleOverride() == r.isPermanent() || r.isTickled():
		reason = "is set, but the session does not have the timers of a delegated one"
	case n.relations.label == "" && n.relations.audience == "":
		reason = "is set, but the session has neither a label nor a site"
	case n.relations.subject != contract.ProviderIdentityHash{}:
		reason = "is set, but the session has its own identity at a provider"
	}
	return check.That("parent", reason == "", reason)
}

// highestSessionNumberOfUser returns the highest number of a user's stored sessions.
func (s *state) highestSessionNumberOfUser(user userSlot) (highest uint64) {
	for _, head := range s.users.links.At(user).heads {
		if head != 0 {
			newest := s.sessions.prevInRing(head, ofUser)
			highest = max(highest, s.sessions.at(newest).number)
		}
	}
	return highest
}
