package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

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
