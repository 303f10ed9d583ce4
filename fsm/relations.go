package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// sessionRelations are a session's optional parent, identity at an identity provider, audience, label and claims.
// They are stored as one immutable blob, referenced from optionalFields.
type sessionRelations struct {
	parent session.ID // of a delegated session; zero = none
	// subject and sid identify the user and the session at an identity provider; zero = none.
	subject, sid contract.ProviderIdentityHash
	audience     session.Audience // of a site or of the console; "" = that of the policy
	label        string           // the label that the user gave the session; "" = none
	claims       sessionClaims
}

const relationsHead = session.IDBytes + 2*len(contract.ProviderIdentityHash{}) + 1 // 1: the length of the audience

// relationsMessage is a protobuf message that carries sessionRelations: a login command or a stored session.
type relationsMessage interface {
	GetLabel() string
	GetAudience() string
	GetSubjectHash() []byte
	GetSidHash() []byte
}

// parseRelations validates all relations but the parent and the claims.
func parseRelations(m relationsMessage) (x sessionRelations, err *session.Error) {
	x.label = m.GetLabel()
	x.audience = session.Audience(m.GetAudience())
	copy(x.subject[:], m.GetSubjectHash())
	copy(x.sid[:], m.GetSidHash())
	return x, cmp.Or(
		checkIdentityHash("subject_hash", m.GetSubjectHash()),
		checkIdentityHash("sid_hash", m.GetSidHash()),
		check.That("sid_hash", len(m.GetSidHash()) == 0 || len(m.GetSubjectHash()) > 0, "requires subject_hash"),
		invalidValue("label", contract.ValidateLabel(x.label)),
		check.That("audience", x.audience == "" || isValidStoredAudience(x.audience), "is neither a site nor the console"),
	)
}

// checkIdentityHash checks that b is empty or a contract.ProviderIdentityHash.
func checkIdentityHash(field string, b []byte) *session.Error {
	return check.OptionalLen(field, b, len(contract.ProviderIdentityHash{}))
}

// identityHash converts bytes that checkIdentityHash accepts. Empty input is the zero hash.
func identityHash(b []byte) (h contract.ProviderIdentityHash) {
	copy(h[:], b)
	return h
}

func isValidStoredAudience(a session.Audience) bool {
	host, _ := a.Site()
	keyHost, _ := a.KeySite()
	return a == session.AudienceConsole || contract.ValidateSiteHost(cmp.Or(host, keyHost)) == nil
}

// encode serializes x. It returns nil if the session has no relations.
func (x *sessionRelations) encode() []byte {
	if *x == (sessionRelations{}) {
		return nil
	}
	out := make([]byte, 0, relationsHead+len(x.audience)+len(x.label))
	out = append(append(append(out, x.parent[:]...), x.subject[:]...), x.sid[:]...)
	out = append(append(out, byte(len(x.audience))), x.audience...)
	out = append(out, x.label...)
	if x.claims == (sessionClaims{}) {
		return out
	}
	return x.claims.appendTo(append(out, claimsMark...))
}

func decodeRelations(b []byte) (x sessionRelations) {
	if len(b) == 0 {
		return x
	}
	b = b[copy(x.parent[:], b):]
	b = b[copy(x.subject[:], b):]
	b = b[copy(x.sid[:], b):]
	x.audience, b = session.Audience(b[1:1+int(b[0])]), b[1+int(b[0]):]
	label, claims, found := bytes.Cut(b, []byte(claimsMark))
	x.label = string(label)
	if found {
		x.claims = decodeClaims(claims)
	}
	return x
}

// hasStoredClaims reports whether encoded relations end with claims.
func hasStoredClaims(b []byte) bool {
	const audienceAt = len(session.ID{}) + 2*len(contract.ProviderIdentityHash{})
	return len(b) > 0 && bytes.Contains(b[audienceAt+1+int(b[audienceAt]):], []byte(claimsMark))
}

func (ss *sessionTable) relationsOf(r *sessionRec) sessionRelations {
	if r.flags&sessionHasRelations == 0 {
		return sessionRelations{}
	}
	return decodeRelations(ss.arena.Get(ss.optionalFieldsOf(r).relations))
}

// indexRelations indexes a stored session by its parent and provider identity, or as a site key.
func (ss *sessionTable) indexRelations(slot sessionSlot) {
	rec := ss.at(slot)
	x := ss.relationsOf(rec)
	if rec.isDelegated() {
		parent := ss.parentOf(rec)
		ss.delegated.Put(parent, append(ss.delegated.Get(parent), slot))
	}
	ss.indexSiteKey(slot)
	ss.scheduleRevalidation(slot, x.claims)
	ss.indexDirectoryClaims(slot, x.claims)
	for _, hash := range [...]contract.ProviderIdentityHash{x.subject, x.sid} {
		if hash != (contract.ProviderIdentityHash{}) {
			ss.identities.ReplaceOrInsert(providerIdentityIndexEntry{hash, rec.identitySource(), rec.seq})
		}
	}
}

// unindexRelations undoes indexRelations before a session is removed. It removes the session's delegated sessions
// first.
func (s *state) unindexRelations(slot sessionSlot) {
	s.removeDelegatedSessions(slot)
	rec := s.sessions.at(slot)
	if rec.flags&sessionHasRelations == 0 {
		return
	}
	if rec.isDelegated() {
		parent := s.sessions.parentOf(rec)
		if all := s.sessions.delegated.Get(parent); all != nil { // nil while the parent itself is being removed
			all = slices.DeleteFunc(all, func(child sessionSlot) bool { return child == slot })
			s.sessions.delegated.Put(parent, all)
			if len(all) == 0 {
				s.sessions.delegated.Delete(parent)
			}
		}
	}
	x := s.sessions.relationsOf(rec)
	s.sessions.unindexSiteKey(slot)
	s.sessions.releaseProviderSession(slot, x.claims)
	s.sessions.unindexDirectoryClaims(slot, x.claims)
	for _, hash := range [...]contract.ProviderIdentityHash{x.subject, x.sid} {
		if hash != (contract.ProviderIdentityHash{}) {
			s.sessions.identities.Delete(providerIdentityIndexEntry{hash, rec.identitySource(), rec.seq})
		}
	}
}
