package service

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// nodeLocalAttributeStore stores the node-local attributes of sessions whose policy has session.AttributesLocal. They
// are dropped when the session is removed and lost when the node stops.
type nodeLocalAttributeStore struct {
	maxBytes        int // for all sessions
	maxSessionBytes int

	count     atomic.Int64 // number of sessions; lets drop skip the lock when there are none
	mu        sync.Mutex
	used      int
	bySession map[session.ID]session.Attributes // the inner maps are immutable
}

// localOverheadBytes approximates the memory overhead per session and per attribute.
const localOverheadBytes = 128

func newNodeLocalAttributeStore(limit, maxSessionBytes int) *nodeLocalAttributeStore {
	return &nodeLocalAttributeStore{
		maxBytes: limit, maxSessionBytes: maxSessionBytes, bySession: map[session.ID]session.Attributes{},
	}
}

// get returns a session's attributes; never nil.
func (l *nodeLocalAttributeStore) get(id session.ID) session.Attributes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.getLocked(id))
}

func (l *nodeLocalAttributeStore) getLocked(id session.ID) session.Attributes {
	if a, found := l.bySession[id]; found {
		return a
	}
	return session.Attributes{}
}

// patch merges a canonical patch into a session's attributes. After CodeTooLarge or CodeOverloaded nothing has changed.
func (l *nodeLocalAttributeStore) patch(id session.ID, patch session.AttributePatch) error {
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
func (l *nodeLocalAttributeStore) checkLimits(before, after session.Attributes) error {
	if len(after) > session.MaxAttributes || payloadBytes(after) > max(l.maxSessionBytes, payloadBytes(before)) {
		return contract.ErrAttributeQuotaExceeded(l.maxSessionBytes)
	}
	return nil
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

// drop deletes a session's attributes.
func (l *nodeLocalAttributeStore) drop(id session.ID) {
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
func (l *nodeLocalAttributeStore) retain(alive func(session.ID) bool) {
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
func (l *nodeLocalAttributeStore) usage() (sessions, bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.bySession), l.used
}

func (s *Service) sessionExists(id session.ID) bool {
	_, ok := s.fsm.SessionByID(id)
	return ok
}

// attributesOf returns a session's attributes, local or replicated, except sealed and reserved ones.
func (s *Service) attributesOf(r fsm.SessionRecord) session.Attributes {
	if r.AttributesLocal {
		return s.local.get(r.ID)
	}
	return plainAttributes(r.Attributes)
}

// patchLocalAttributes patches node-local attributes. It authorizes the caller with a linearizable read and touches the
// session. It returns errWrongStorage if the attributes are now replicated.
func (s *Service) patchLocalAttributes(
	ctx context.Context,
	c contract.Call,
	p session.AttributePatch,
	ifMatch *uint64,
) (session.CheckResult, error) {
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.resolveTargetSession(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	switch {
	case !t.record.AttributesLocal:
		return session.CheckResult{}, errWrongStorage
	case ifMatch != nil:
		return session.CheckResult{}, errNodeLocalAttributesUnversioned()
	}
	if !t.byService && !t.record.MayWriteAttributes(t.principal.record.Roles) {
		return session.CheckResult{}, contract.ErrAttributesForbidden()
	}
	if value, found := p[contract.CredentialsAttribute]; found && !contract.IsDeletion(value) &&
		s.sessionSealsCredentialsAttribute(*t.record) {
		return session.CheckResult{}, errCredentialsAttributeNodeLocal()
	}
	r, index, err := s.touchTargetSession(ctx, t, false)
	if err != nil {
		return session.CheckResult{}, err
	}
	if err := s.local.patch(r.ID, p); err != nil {
		return session.CheckResult{}, err
	}
	if !s.sessionExists(r.ID) { // the session was removed concurrently, possibly before the patch was stored
		s.local.drop(r.ID)
	}
	return s.toCheckResultWithSealedAttributes(r, s.core.ResponseMetaForWrite(index), t.mayReadSealedAttributes())
}

// hasLocalAttributes reports whether the target session's attributes are node-local. For an unknown session it first
// waits for a read index: attributes sent to the log by mistake are rejected, but stay on disk until the log is
// compacted.
func (s *Service) hasLocalAttributes(ctx context.Context, c contract.Call) (bool, error) {
	key := c.Key
	if c.Subject != nil {
		key = c.Subject.Key
	}
	r, known := s.sessionByKey(key)
	if !known {
		if _, err := s.core.AwaitReadConsistency(ctx, contract.Call{}); err != nil {
			return false, contract.AsError("read", err)
		}
		r, known = s.sessionByKey(key)
	}
	return known && r.AttributesLocal, nil
}

// catchUpIfPolicyUnknown waits for a read index if this node does not know the login's policy. Otherwise it could send
// attributes to the log that the policy keeps node-local.
func (s *Service) catchUpIfPolicyUnknown(ctx context.Context, create *fsmpb.CreateSession) error {
	if create.Policy == "" || s.fsm.LoginPolicySettings(create.User, create.Policy).Policy == create.Policy {
		return nil
	}
	if _, err := s.core.AwaitReadConsistency(ctx, contract.Call{}); err != nil {
		return contract.AsError("read policy", err)
	}
	return nil
}

// errWrongStorage means that a patch assumed node-local attributes but they are replicated, or vice versa. It never
// leaves the node.
var errWrongStorage = errors.New("the session's attributes are elsewhere")

func errAttributeStorageChanging() error {
	return &session.Error{
		Code:    session.CodeConflict,
		Field:   "attributes",
		Message: "the policy's attributes setting is being changed; try again",
	}
}

func errNodeLocalAttributesUnversioned() error {
	return session.Invalid(
		"If-Match",
		"this session's attributes are node-local (attributes: local) and have no version to compare",
	)
}

func errCannotSealNodeLocalAttributes() error {
	return session.Invalid(
		"sealed_attributes",
		"the policy keeps attributes in node memory (attributes: local), so they cannot be sealed",
	)
}
