package fsm

import (
	"cmp"
	"encoding/binary"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// sessionClaims are what an external authenticator stated about a session's user. The zero value means none.
type sessionClaims struct {
	info        encodedUserInfo
	expiryMS    int64
	dueMS       int64   // of the next revalidation or recheck; 0 = there is none
	unconfirmed bool    // the last one had no result
	tokens      mem.Ref // of an identity provider; a blob of their own, so that checks do not copy them
}

// claimsMark separates a label, which has no control characters, from the claims that follow it.
const claimsMark = "\x00"

// claimsTail is the size of the flag and the three numbers that end encoded claims.
const claimsTail = 1 + 3*8

func (c sessionClaims) appendTo(b []byte) []byte {
	var unconfirmed byte
	if c.unconfirmed {
		unconfirmed = 1
	}
	b = append(append(b, c.info...), unconfirmed)
	return appendUint64s(b, uint64(c.tokens), uint64(c.dueMS), uint64(c.expiryMS))
}

func decodeClaims(b []byte) sessionClaims {
	info, tail := b[:len(b)-claimsTail], b[len(b)-claimsTail:]
	return sessionClaims{
		info: encodedUserInfo(info), unconfirmed: tail[0] != 0, tokens: mem.Ref(binary.LittleEndian.Uint64(tail[1:])),
		dueMS: int64(binary.LittleEndian.Uint64(tail[9:])), expiryMS: storedClaimsExpiryMS(tail),
	}
}

// storedClaimsExpiryMS reads the expiry from a blob that ends with encoded claims, without decoding the rest.
func storedClaimsExpiryMS(b []byte) int64 { return int64(binary.LittleEndian.Uint64(b[len(b)-8:])) }

// claimTimes are the fields of sessionClaims that deadlines depend on. The zero value means that there are no claims.
type claimTimes struct{ dueMS, expiryMS int64 }

func (c sessionClaims) times() claimTimes { return claimTimes{dueMS: c.dueMS, expiryMS: c.expiryMS} }

// storedClaimTimes reads the times from encoded relations without allocating.
func storedClaimTimes(relations []byte) claimTimes {
	if !hasStoredClaims(relations) {
		return claimTimes{}
	}
	dueMS := int64(binary.LittleEndian.Uint64(relations[len(relations)-16:]))
	return claimTimes{dueMS: dueMS, expiryMS: storedClaimsExpiryMS(relations)}
}

// parseClaims validates claims; m may be nil.
func parseClaims(m *fsmpb.Claims) (sessionClaims, *session.Error) {
	if m == nil {
		return sessionClaims{}, nil
	}
	info, err := encodeUserInfo(m.Email, m.Groups)
	if err = cmp.Or(err, contract.ValidateDisplayName(m.DisplayName)); err != nil {
		return sessionClaims{}, invalidValue("claims", err)
	}
	info = info.withDisplayName(m.DisplayName)
	isValidExpiry := m.ExpiryMs > 0 && m.ExpiryMs <= MaxClockMS
	return sessionClaims{info: info, expiryMS: m.ExpiryMs, dueMS: m.RecheckMs, unconfirmed: m.Unconfirmed}, cmp.Or(
		check.That("claims", isValidExpiry, "have no valid expiry_ms"),
		check.That("claims", m.RecheckMs >= 0 && m.RecheckMs <= MaxClockMS, "have no valid recheck_ms"),
	)
}

// toProto is the inverse of parseClaims, without the state of rechecks.
func (c sessionClaims) toProto() *fsmpb.Claims {
	if c == (sessionClaims{}) {
		return nil
	}
	info := c.info.decode()
	return &fsmpb.Claims{Email: info.Email, Groups: info.Groups, DisplayName: c.info.displayName(), ExpiryMs: c.expiryMS}
}

// setClaims replaces the claims of a stored session.
func (ss *sessionTable) setClaims(slot sessionSlot, claims sessionClaims) {
	relations := ss.relationsOf(ss.at(slot))
	if relations.claims == claims {
		return
	}
	ss.unindexDirectoryClaims(slot, relations.claims)
	ss.indexDirectoryClaims(slot, claims)
	relations.claims = claims
	rec := ss.mutable(slot)
	x := ss.optionalFieldsOf(rec)
	ss.arena.Replace(&x.relations, relations.encode())
	flags := rec.flags
	setFlag(&flags, sessionHasRelations, x.relations != 0)
	ss.setFlagsAndOptionalFields(rec, flags, x)
}
