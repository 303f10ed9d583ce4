package fsm

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

// relations are what few sessions have, as one blob of the arena that their extras name. They never change.
type relations struct {
	parent session.ID // that a program's session acts for, and ends with; zero = none
	// whom an identity provider knows the user as, and in which of its sessions; zero = no such
	subject, sid session.IdentityHash
	label        string // what its user calls the session; "" = nothing
}

const relationsHead = session.IDBytes + 2*len(session.IdentityHash{})

// hasRelations is a login or a stored session.
type hasRelations interface {
	GetLabel() string
	GetSubjectHash() []byte
	GetSidHash() []byte
}

// parseRelations validates all relations but the parent. field names the invalid one.
func parseRelations(m hasRelations) (x relations, field string) {
	var ok bool
	if x.subject, ok = identityHash(m.GetSubjectHash()); !ok {
		return x, "subject_hash"
	}
	if x.sid, ok = identityHash(m.GetSidHash()); !ok || len(m.GetSidHash()) > 0 && len(m.GetSubjectHash()) == 0 {
		return x, "sid_hash"
	}
	if x.label = m.GetLabel(); session.ValidateLabel(x.label) != nil {
		return x, "label"
	}
	return x, ""
}

// encode returns nil for a session that has none.
func (x *relations) encode() []byte {
	if *x == (relations{}) {
		return nil
	}
	out := make([]byte, 0, relationsHead+len(x.label))
	out = append(append(append(out, x.parent[:]...), x.subject[:]...), x.sid[:]...)
	return append(out, x.label...)
}

func decodeRelations(b []byte) (x relations) {
	b = b[copy(x.parent[:], b):]
	b = b[copy(x.subject[:], b):]
	x.label = string(b[copy(x.sid[:], b):])
	return x
}

func (s *state) relationsOf(r *sessionRec) relations {
	if r.flags&sessionRelated == 0 {
		return relations{}
	}
	return decodeRelations(s.arena.Get(s.extrasOf(r).related))
}

// ofProgram reports whether a session was made for a program, by another session of its user: its parent.
func (r *sessionRec) ofProgram() bool { return r.methods == methodDelegation }

// parentOf finds the parent of a program's session. It is recorded as long as that is.
func (s *state) parentOf(r *sessionRec) uint32 {
	return s.findID(session.ID(s.arena.Get(s.extrasOf(r).related)[:session.IDBytes]))
}

// parentLives judges what a session's own timers do not tell: nothing outlives its parent.
func (s *state) parentLives(r *sessionRec) bool { return !r.ofProgram() || s.alive(s.parentOf(r)) }

// identified is a session that an identity provider can end. Each stands once for its subject and once for its SID.
type identified struct {
	hash session.IdentityHash
	seq  uint64
}

func newIdentities() *btree.BTreeG[identified] {
	return btree.NewG(accountsDegree, func(a, b identified) bool {
		if a.hash == b.hash {
			return a.seq < b.seq
		}
		x, y := binary.BigEndian.Uint64(a.hash[:]), binary.BigEndian.Uint64(b.hash[:])
		if x != y {
			return x < y
		}
		return binary.BigEndian.Uint64(a.hash[8:]) < binary.BigEndian.Uint64(b.hash[8:])
	})
}

// relate lets a recorded session be found by what it has to do with others.
func (s *state) relate(slot uint32) {
	rec := s.sessions.recs.At(slot)
	x := s.relationsOf(rec)
	if rec.ofProgram() {
		parent := s.parentOf(rec)
		if s.sessions.programs == nil {
			s.sessions.programs = map[uint32][]uint32{}
		}
		s.sessions.programs[parent] = append(s.sessions.programs[parent], slot)
	}
	for _, hash := range [...]session.IdentityHash{x.subject, x.sid} {
		if hash != (session.IdentityHash{}) {
			s.sessions.identities.ReplaceOrInsert(identified{hash, rec.seq})
		}
	}
}

// endPrograms ends the sessions that a session has made for programs.
func (s *state) endPrograms(slot uint32) {
	if programs := s.sessions.programs[slot]; programs != nil {
		delete(s.sessions.programs, slot)
		for _, program := range programs {
			s.endByCommand(program, CauseParent)
		}
	}
}

// unrelate is the way back, before a session is removed. Its programs' sessions end first.
func (s *state) unrelate(slot uint32) {
	s.endPrograms(slot)
	rec := s.sessions.recs.At(slot)
	if rec.flags&sessionRelated == 0 {
		return
	}
	if rec.ofProgram() {
		parent := s.parentOf(rec)
		if all := s.sessions.programs[parent]; all != nil { // else it is the parent that ends
			all = slices.DeleteFunc(all, func(program uint32) bool { return program == slot })
			if s.sessions.programs[parent] = all; len(all) == 0 {
				delete(s.sessions.programs, parent)
			}
		}
	}
	x := s.relationsOf(rec)
	for _, hash := range [...]session.IdentityHash{x.subject, x.sid} {
		if hash != (session.IdentityHash{}) {
			s.sessions.identities.Delete(identified{hash, rec.seq})
		}
	}
}

// withIdentity finds the oldest session that an identity provider knows by a hash; 0 = there is none.
func (s *state) withIdentity(hash session.IdentityHash) (slot uint32) {
	s.sessions.identities.AscendGreaterOrEqual(identified{hash: hash}, func(i identified) bool {
		if i.hash == hash {
			slot = s.sessions.order.Find(i.seq)
		}
		return false
	})
	return slot
}

// identityHash converts; false when the length is wrong. No bytes are the zero hash.
func identityHash(b []byte) (h session.IdentityHash, ok bool) {
	return h, len(b) == 0 || len(b) == copy(h[:], b) && len(b) == len(h)
}

// bytesOrNone is the way back.
func bytesOrNone(h [16]byte) []byte {
	if h == ([16]byte{}) {
		return nil
	}
	return slices.Clone(h[:])
}

// delegateSession makes a session for a program.
func (s *state) delegateSession(c *fsmpb.DelegateSession, r *fsmpb.Result) *session.Error {
	key, isKey := keyHash(c.NewKeyHash)
	id, isID := sessionID(c.Id)
	if !isKey || !isID {
		return errMalformed()
	}
	if c.Label == "" || session.ValidateLabel(c.Label) != nil {
		return errInvalid("label")
	}
	if len(c.UserAgent) > session.MaxUserAgentBytes {
		return errLimit("user_agent")
	}
	shown, err := s.presented(c, c.Caller)
	if err != nil {
		return err
	}
	if err := cmp.Or(s.mayDelegate(c, shown.slot), s.checkGrowth(sessionRecordBytes+len(c.UserAgent))); err != nil {
		return err
	}
	if s.keyTaken(key) || s.findID(id) != 0 {
		return errChanged("key_hash")
	}
	if c.Caller == nil {
		s.actsBySession(shown.slot, c.Address)
	}
	slot := s.beginProgram(c, shown.slot, key, id)
	s.use(shown.slot, false)
	s.sessionResult(slot, "", r)
	return nil
}

// mayDelegate judges whether a session may have one more program.
func (s *state) mayDelegate(c *fsmpb.DelegateSession, parent uint32) *session.Error {
	rec := s.sessions.recs.At(parent)
	switch {
	case rec.ofProgram():
		return session.ErrProgramDelegates()
	case s.users.applications[rec.user] != nil:
		return errRole() // its key opens its space, and nothing else
	case rec.ofDevice():
		return session.ErrDeviceProof() // a stolen cookie would lead to a key that no device proves
	case len(s.sessions.programs[parent]) >= session.MaxPrograms:
		return session.ErrTooManyPrograms()
	case s.sessions.n >= maxSessions:
		return errLimit("sessions")
	case c.IdleMs == nil:
		return nil
	case rec.permanent():
		return errPermanentIdle()
	}
	if _, possible := ownIdle(*c.IdleMs); !possible {
		return errInvalid("idle_timeout_s")
	}
	return nil
}

// beginProgram records a program's session. Everything has been judged.
func (s *state) beginProgram(c *fsmpb.DelegateSession, parent uint32, key session.KeyHash, id session.ID) uint32 {
	of := *s.sessions.recs.At(parent)
	rec := s.newSession(of.user, of.policy)
	rec.key, rec.id, rec.agent = key, id, s.arena.Put([]byte(c.UserAgent))
	rec.roles, rec.methods = s.rolesOf(&of), methodDelegation
	rec.flags = sessionRelated | of.flags&(sessionPermanent|sessionBound|sessionOwned)
	copy(rec.address[:], c.Address)
	x := extras{node: s.extrasOf(&of).node}
	if !of.permanent() {
		rec.flags |= sessionOwnIdle // 0 = none
		if own, _ := ownIdle(c.GetIdleMs()); own != 0 {
			x.idleMS, x.windowMS = own.Milliseconds(), s.policies.byIndex[of.policy].ownWindowMS(c.GetIdleMs())
		}
	}
	related := relations{parent: of.id, label: c.Label}
	x.related = s.arena.Put(related.encode())
	s.setExtras(&rec, x)
	slot := s.placeSession(rec)
	s.activity.now().logins++
	if s.events != nil {
		s.reportSession(EventLogin, slot, func(e *Event) { e.Method, e.UserAgent = "delegation", c.UserAgent })
	}
	return slot
}

// MaxIdentityEnds is how many sessions one RevokeIdentity ends, and then those that end with the last of them.
const MaxIdentityEnds = 512

// endIdentity ends sessions of somebody whom an identity provider has logged out. The token that says so is used up by
// the command that ends the last of them: where the node is lost before, the provider may send it again.
func (s *state) endIdentity(c *fsmpb.RevokeIdentity, r *fsmpb.Result) *session.Error {
	subject, isSubject := identityHash(c.SubjectHash)
	sid, isSID := identityHash(c.SidHash)
	token, isToken := identityHash(c.TokenHash)
	if !isSubject || !isSID || !isToken || len(c.RealmUsers) > session.MaxIdentityPeople ||
		(token == session.IdentityHash{}) != (c.TokenExpiryMs == 0) || subject == sid && len(c.RealmUsers) == 0 {
		return errMalformed()
	}
	by, err := s.judge(c.Caller, 0)
	if err == nil && !by.mayActForOthers() {
		err = errRole()
	}
	if err == nil && c.TokenExpiryMs != 0 {
		err = s.mayLogOut(token, c.TokenExpiryMs)
	}
	if err != nil {
		return err
	}
	hash := subject
	if sid != (session.IdentityHash{}) {
		hash = sid
	}
	count, more := s.endIdentified(hash)
	for _, name := range c.RealmUsers {
		count += s.endPerson(name)
	}
	if c.TokenExpiryMs != 0 && !more {
		s.logouts.Put(ttlmap.Entry[struct{}]{Key: paddedKey(token), ExpiryMS: c.TokenExpiryMs}, session.MaxLogoutTokens)
	}
	setCount(r, count)
	r.More = more
	return nil
}

// endPerson ends the sessions that applications keep of somebody.
func (s *state) endPerson(name string) (killed uint64) {
	if person := s.findUser(name); person != 0 {
		killed = s.markRevoked(person, false, 0)
	}
	if s.events != nil && killed > 0 {
		s.events.add(Event{Kind: EventUserSessionsRevoked, User: name, Count: killed, Cause: CauseProvider})
	}
	return killed
}

// mayLogOut judges a token, which counts once and not for ever.
func (s *state) mayLogOut(token session.IdentityHash, endMS int64) *session.Error {
	switch {
	case endMS <= s.clock || endMS > s.clock+session.MaxLogoutTokenLifetime.Milliseconds():
		return errInvalid("token")
	case s.logouts.Get(paddedKey(token), s.clock) != nil:
		return session.ErrLogoutRepeated()
	case s.logouts.Len() >= session.MaxLogoutTokens:
		return errLimit("tokens")
	}
	return nil
}

// endIdentified ends the living sessions that a provider knows by a hash; more says that some are left.
func (s *state) endIdentified(hash session.IdentityHash) (count uint64, more bool) {
	if hash == (session.IdentityHash{}) {
		return 0, false
	}
	first := s.sessions.n
	for first-s.sessions.n < MaxIdentityEnds {
		slot := s.withIdentity(hash)
		if slot == 0 {
			return count, false
		}
		if !s.alive(slot) {
			s.endDead(slot)
			continue
		}
		before := s.sessions.n
		s.removeSession(slot, CauseProvider)
		count += uint64(before - s.sessions.n)
	}
	return count, s.withIdentity(hash) != 0
}

func paddedKey(hash [16]byte) (key ttlmap.Key) {
	copy(key[:], hash[:])
	return key
}
