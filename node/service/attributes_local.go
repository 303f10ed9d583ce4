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
	"github.com/hydrastore/hydrastore/session"
)

// localAttributes are the attributes that sessions have at this node alone: those under a policy with
// session.AttributesLocal. They go with their session, however it ends, and with the node.
type localAttributes struct {
	most      int // bytes
	ofSession int // of them, the most that one may have

	count atomic.Int64 // sessions: where there are none, nothing is locked for all that end
	mu    sync.Mutex
	used  int
	of    map[session.ID]session.Attributes // maps that are never changed
}

// localOverheadBytes is roughly what a session's attributes and each of them take beside their text.
const localOverheadBytes = 128

func newLocalAttributes(most, ofSession int) *localAttributes {
	return &localAttributes{most: most, ofSession: ofSession, of: map[session.ID]session.Attributes{}}
}

// get returns a session's attributes; never nil.
func (l *localAttributes) get(id session.ID) session.Attributes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.orNone(id))
}

func (l *localAttributes) orNone(id session.ID) session.Attributes {
	if a, some := l.of[id]; some {
		return a
	}
	return session.Attributes{}
}

// change merges a canonical patch into a session's attributes. CodeTooLarge, CodeOverloaded: nothing has changed.
func (l *localAttributes) change(id session.ID, patch session.AttributePatch) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.orNone(id)
	after := maps.Clone(before)
	maps.Copy(after, session.Attributes(patch))
	maps.DeleteFunc(after, func(_ string, value json.RawMessage) bool { return session.IsDeletion(value) })
	if err := l.fits(before, after); err != nil {
		return err
	}
	grown := l.used - localBytes(before) + localBytes(after)
	if grown > l.most && grown > l.used {
		return session.Errorf(
			session.CodeOverloaded,
			"this node holds as many local attributes as it may (%d bytes); nothing was changed. They go with their sessions",
			l.most,
		)
	}
	l.used = grown
	if len(after) == 0 {
		delete(l.of, id)
	} else {
		l.of[id] = after
	}
	l.count.Store(int64(len(l.of)))
	return nil
}

// fits holds a session's attributes to the limits that those in the log have.
func (l *localAttributes) fits(before, after session.Attributes) error {
	if len(after) > session.MaxAttributes || textBytes(after) > max(l.ofSession, textBytes(before)) {
		return session.ErrAttributesFull(l.ofSession)
	}
	return nil
}

func textBytes(a session.Attributes) (n int) {
	for name, value := range a {
		n += len(name) + len(value)
	}
	return n
}

func localBytes(a session.Attributes) (n int) {
	if len(a) == 0 {
		return 0
	}
	n = localOverheadBytes
	for name, value := range a {
		n += localOverheadBytes + len(name) + len(value)
	}
	return n
}

// drop forgets a session's attributes.
func (l *localAttributes) drop(id session.ID) {
	if l.count.Load() == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.used -= localBytes(l.of[id])
	delete(l.of, id)
	l.count.Store(int64(len(l.of)))
}

// keep forgets those of all sessions that are not alive.
func (l *localAttributes) keep(alive func(session.ID) bool) {
	l.mu.Lock()
	ids := make([]session.ID, 0, len(l.of))
	for id := range l.of {
		ids = append(ids, id)
	}
	l.mu.Unlock()
	for _, id := range ids {
		if !alive(id) {
			l.drop(id)
		}
	}
}

// held tells of how many sessions there are attributes, and how many bytes they take.
func (l *localAttributes) held() (sessions, bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.of), l.used
}

func (s *Service) alive(id session.ID) bool {
	_, ok := s.fsm.SessionByID(id)
	return ok
}

// attributesOf gives the attributes of a session that are neither sealed nor reserved, wherever they are.
func (s *Service) attributesOf(r fsm.Record) session.Attributes {
	if r.AttributesLocal {
		return s.local.get(r.ID)
	}
	return attributes(r.Attributes)
}

// patchLocal changes attributes that are at this node. The session and the right to change it are judged by a
// linearizable read, and the use of the key counts like any other. errOtherPlacement: they are in the log by now.
func (s *Service) patchLocal(
	ctx context.Context,
	c session.Call,
	p session.AttributePatch,
	ifMatch *uint64,
) (session.Checked, error) {
	c.Consistency, c.MinIndex = session.Linearizable, ""
	t, err := s.target(ctx, c)
	if err != nil {
		return session.Checked{}, err
	}
	switch {
	case !t.record.AttributesLocal:
		return session.Checked{}, errOtherPlacement
	case ifMatch != nil:
		return session.Checked{}, errNoLocalVersions()
	}
	if !t.byService && !t.record.MayWriteAttributes(t.principal.record.Roles) {
		return session.Checked{}, session.ErrAttributesForbidden()
	}
	if value, some := p[session.CredentialsAttribute]; some && !session.IsDeletion(value) &&
		s.keepsCredentialsSealed(*t.record) {
		return session.Checked{}, session.ErrCredentialsLocal()
	}
	r, index, err := s.useTarget(ctx, t, false)
	if err != nil {
		return session.Checked{}, err
	}
	if err := s.local.change(r.ID, p); err != nil {
		return session.Checked{}, err
	}
	if !s.alive(r.ID) { // it has ended meanwhile, perhaps before it was there to be dropped
		s.local.drop(r.ID)
	}
	return s.shown(r, s.core.WriteMeta(index), t.maySeeSealed())
}

// isLocal tells, by what this node knows, whether the called session has its attributes at nodes. Before it says no of
// a session that it has not heard of it asks: what goes to the log by mistake is refused there, but is on disks until
// the log is compacted.
func (s *Service) isLocal(ctx context.Context, c session.Call) (bool, error) {
	key := c.Key
	if c.Subject != nil {
		key = c.Subject.Key
	}
	r, known := s.sessionOf(key)
	if !known {
		if _, err := s.core.Read(ctx, session.Call{}); err != nil {
			return false, session.AsError("read", err)
		}
		r, known = s.sessionOf(key)
	}
	return known && r.AttributesLocal, nil
}

// hearOf waits until this node knows what was acknowledged of a policy before a log-in under it, if it has not heard of
// the policy at all: otherwise it would send attributes to the log that are to stay at nodes (see isLocal).
func (s *Service) hearOf(ctx context.Context, create *fsmpb.CreateSession) error {
	if create.Policy == "" || s.fsm.LoginTerms(create.User, create.Policy).Policy == create.Policy {
		return nil
	}
	if _, err := s.core.Read(ctx, session.Call{}); err != nil {
		return session.AsError("read policy", err)
	}
	return nil
}

// errOtherPlacement says that a patch is for the log and not for this node's memory, or the other way round. It never
// leaves the node.
var errOtherPlacement = errors.New("the session's attributes are elsewhere")

func errPlaceChanges() error {
	return &session.Error{
		Code:    session.CodeConflict,
		Field:   "attributes",
		Message: "the policy's attributes are being changed; ask again",
	}
}

func errNoLocalVersions() error {
	return session.Invalid(
		"If-Match",
		"the attributes of this session are each node's own (attributes: local), and have no version to compare",
	)
}

func errSealLocal() error {
	return session.Invalid(
		"sealed_attributes",
		"the policy keeps attributes in the memory of nodes (attributes: local): nothing is written that could be sealed",
	)
}
