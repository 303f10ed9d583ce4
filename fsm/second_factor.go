package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/fsm/internal/setuplink"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// maxSecondFactorsBytes bounds a user's encoded second factors.
const maxSecondFactorsBytes = 32 << 10

// secondFactorReasons maps each reason to its name in the audit log; "" = it is not audited.
var secondFactorReasons = map[fsmpb.PutSecondFactors_Reason]string{
	fsmpb.PutSecondFactors_REASON_ENROLLED:                "enrolled",
	fsmpb.PutSecondFactors_REASON_REMOVED:                 "removed",
	fsmpb.PutSecondFactors_REASON_RESET:                   "reset",
	fsmpb.PutSecondFactors_REASON_RECOVERY_CODES_REPLACED: "recovery_codes_replaced",
	fsmpb.PutSecondFactors_REASON_RECOVERY_CODE_USED:      "recovery_code_used",
	fsmpb.PutSecondFactors_REASON_USED:                    "",
	fsmpb.PutSecondFactors_REASON_RESEALED:                "",
}

func (s *state) putSecondFactors(c *fsmpb.PutSecondFactors, r *fsmpb.Result) *session.Error {
	reason, known := secondFactorReasons[c.Reason]
	err := cmp.Or(
		check.That("reason", known, "is unknown"),
		check.UserName("user", c.User),
		check.OptionalSessionID("except_id", c.ExceptId),
	)
	if err != nil {
		return err
	}
	if err := s.checkSecondFactors(c.Factors); err != nil {
		return err
	}
	slot := s.users.find(c.User)
	by, err := s.authorizeSecondFactorChange(c, slot)
	if err != nil {
		return err
	}
	old := s.users.secondFactorsOf(slot)
	isOutdated := c.ExpectedVersion != nil && *c.ExpectedVersion != old.GetVersion()
	hasNoEffect := old == nil && c.Factors == nil
	if isOutdated || hasNoEffect {
		table.SetCount(r, 0)
		return nil
	}
	if old == nil && !by.isAdmin() && s.setupLinks.Steps(c.User, c.SetupTokenHash, s.ClockMS)&setuplink.SecondFactor == 0 {
		return contract.ErrSetupLinkInvalid()
	}
	if c.Reason == fsmpb.PutSecondFactors_REASON_ENROLLED { // a full cluster must not block logins
		if err := s.checkMemoryGrowth(c.Factors.SizeVT() - old.SizeVT()); err != nil {
			return err
		}
	}
	if slot == 0 {
		if !s.users.hasRoomFor(1) {
			return errTooManyUsers()
		}
		slot = s.users.add(c.User)
	}
	s.replaceSecondFactors(slot, c.Factors)
	if old == nil { // those sessions needed only the password, and could remove the factor
		s.revokeLoginsAndSiteKeys(slot, s.exemptSessionSeq(slot, c.ExceptId))
		s.setupLinks.Withdraw(c.User, setuplink.SecondFactor)
	}
	if reason != "" {
		s.events.add(Event{Kind: EventSecondFactorChanged, User: c.User, Reason: reason})
	}
	s.users.dropIfUnused(slot)
	table.SetCount(r, 1)
	return nil
}

// authorizeSecondFactorChange admits the user, by a session or during a login, and admins. A password
// alone gives the caller no role.
func (s *state) authorizeSecondFactorChange(c *fsmpb.PutSecondFactors, slot userSlot) (caller, *session.Error) {
	v := c.Caller.GetVerified()
	if v == nil {
		by, err := s.authorize(c.Caller, slot)
		if err == nil && !by.isAdmin() && by.user != slot {
			return by, errMissingRole()
		}
		return by, err
	}
	err := cmp.Or(
		check.That("caller.verified.user", v.User == c.User, "differs from user"),
		check.Address("caller.address", c.Caller.Address),
	)
	if err != nil {
		return caller{}, err
	}
	s.events.setUserActor(v.User, c.Caller.Address)
	_, err = s.authorizePasswordLogin(slot, v.UserVersion, v.External)
	return caller{user: slot}, err
}

// checkSecondFactors validates f, which may be nil.
func (s *state) checkSecondFactors(f *fsmpb.SecondFactors) *session.Error {
	const maxVersionBytes = 11 // of the field that apply adds
	switch secret := f.GetSealedTotpSecret(); {
	case f == nil:
		return nil
	case len(secret) == 0 && len(f.Passkeys) == 0:
		return session.Invalid("factors", "has neither a TOTP secret nor a passkey")
	case len(secret) > 0 && seal.IsPlaintext(secret):
		return session.Invalid("factors.sealed_totp_secret", "is not sealed")
	case f.SizeVT()+maxVersionBytes-(&fsmpb.SecondFactors{Version: f.Version}).SizeVT() > maxSecondFactorsBytes:
		return reject.ClusterLimit("second_factors")
	case !s.seals.Accepts(secret):
		return errSealKeyGone("second_factors")
	}
	return nil
}

// replaceSecondFactors stores f under a new version; nil removes the user's second factors.
func (s *state) replaceSecondFactors(slot userSlot, f *fsmpb.SecondFactors) {
	if f != nil {
		f.Version = s.nextVersion()
	}
	s.users.removeFromOrphans(slot)
	s.users.adjustCounts(slot, -1)
	s.users.setSecondFactors(s.users.mutable(slot), encodeSecondFactors(f))
	s.users.adjustCounts(slot, 1)
}

// setSecondFactors replaces the encoded second factors of a record that adjustCounts does not count at present.
func (us *userTable) setSecondFactors(u *userRec, encoded []byte) {
	us.seals.Release(decodeSecondFactors(us.arena.Get(u.secondFactors)).GetSealedTotpSecret())
	us.arena.Replace(&u.secondFactors, encoded)
	us.seals.Retain(decodeSecondFactors(encoded).GetSealedTotpSecret())
}

func encodeSecondFactors(f *fsmpb.SecondFactors) []byte {
	encoded, _ := f.MarshalVT() // fails only for a wrong buffer size
	return encoded
}

func decodeSecondFactors(encoded []byte) *fsmpb.SecondFactors {
	if len(encoded) == 0 {
		return nil
	}
	f := &fsmpb.SecondFactors{}
	_ = f.UnmarshalVT(encoded) // encodeSecondFactors wrote it
	return f
}

func (us *userTable) secondFactorsOf(slot userSlot) *fsmpb.SecondFactors {
	if slot == 0 {
		return nil
	}
	return decodeSecondFactors(us.arena.Get(us.at(slot).secondFactors))
}

// SecondFactors returns a copy of a user's second factors, or nil if the user has none.
func (m *Machine) SecondFactors(user string) *fsmpb.SecondFactors {
	return withReadLock(m, func(s *state) *fsmpb.SecondFactors { return s.users.secondFactorsOf(s.users.find(user)) })
}

// ListEnrolledUsers returns the names of up to limit users with second factors that sort after the given name.
func (m *Machine) ListEnrolledUsers(after string, limit int) []string {
	return withReadLock(m, func(s *state) (names []string) {
		s.users.enrolled.AscendGreaterOrEqual(accountIndexKey{probe: []byte(after + "\x00")}, func(k accountIndexKey) bool {
			names = append(names, string(s.users.name(k.slot)))
			return len(names) < limit
		})
		return names
	})
}
