package fsm

import (
	"cmp"
	"crypto/sha256"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/setuplink"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/throttle"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) issueSetupLink(c *fsmpb.IssueSetupLink) *session.Error {
	err := cmp.Or(
		check.UserName("user", c.User),
		check.Len("token_hash", c.TokenHash, sha256.Size),
		check.That("password", c.Password || c.SecondFactor, "is required without second_factor"),
	)
	if err != nil {
		return err
	}
	if err := s.requireAdmin(c.Caller); err != nil {
		return err
	}
	if err := s.checkSetupLinkUser(c); err != nil {
		return err
	}
	steps, reason := setuplink.Password|setuplink.SecondFactor, "password_and_second_factor"
	switch {
	case !c.SecondFactor:
		steps, reason = setuplink.Password, "password"
	case !c.Password:
		steps, reason = setuplink.SecondFactor, "second_factor"
	}
	if err := s.setupLinks.Put(c.User, [sha256.Size]byte(c.TokenHash), steps); err != nil {
		return err
	}
	s.events.add(Event{Kind: EventSetupLinkIssued, User: c.User, Reason: reason})
	return nil
}

// checkSetupLinkUser checks that the user could complete the link. A directory's user needs no record for a factor.
func (s *state) checkSetupLinkUser(c *fsmpb.IssueSetupLink) *session.Error {
	slot := s.users.find(c.User)
	switch {
	case username.IsAppUser(c.User) || s.users.applications[slot] != nil || s.users.hasPin(slot):
		return session.Invalid("user", "belongs to an application or an identity provider, and does not log in here")
	case c.Password && !s.users.hasAccount(slot):
		return contract.ErrNoSuchUser()
	case slot == 0:
		return nil
	case s.users.at(slot).isDisabled():
		return contract.ErrUserDisabled()
	case c.SecondFactor && s.users.at(slot).secondFactors != 0:
		return &session.Error{Code: session.CodeConflict, Field: "second_factor",
			Message: "this user has a second factor: if it is lost, reset the user's second factors first"}
	}
	return nil
}

// setPasswordByLink changes a password as an admin would, so it revokes the user's sessions and resets the throttle.
func (s *state) setPasswordByLink(c *fsmpb.SetPasswordByLink, r *fsmpb.Result) *session.Error {
	err := cmp.Or(
		check.UserName("user", c.User),
		check.Len("token_hash", c.TokenHash, sha256.Size),
		check.LenRange("password_hash", c.PasswordHash, 1, MaxPasswordHashBytes),
		throttle.CheckUserHash("user_hash", c.UserHash),
		check.Address("address", c.Address),
	)
	if err != nil {
		return err
	}
	slot := s.users.find(c.User)
	if s.setupLinks.Steps(c.User, c.TokenHash, s.ClockMS)&setuplink.Password == 0 || !s.users.hasAccount(slot) {
		return contract.ErrSetupLinkInvalid()
	}
	s.setupLinks.Withdraw(c.User, setuplink.Password)
	s.events.setUserActor(c.User, c.Address)
	before := s.copyAccountForEvent(slot)
	s.changeUser(slot, userChange{password: &c.PasswordHash}, nil)
	s.countThrottleScan()
	s.throttle.ResetUser(c.UserHash)
	version := s.users.at(slot).version
	table.SetVersion(r, version)
	s.events.addUserEvent(before, s.copyAccountForEvent(slot), version)
	return nil
}

// withdrawSetupLinks invalidates the links that a valid change of a user supersedes, or that it would give to another
// person or make more powerful. It runs before the change.
func (s *state) withdrawSetupLinks(c *fsmpb.PutUser, slot userSlot, change *userChange) {
	if !s.users.hasAccount(slot) || c.GetDisabled() || c.NewName != "" || change.promotes(s.users.at(slot).roles) {
		s.setupLinks.Delete(c.Name)
	}
	if c.NewName != "" {
		s.setupLinks.Delete(c.NewName)
	}
	if c.PasswordHash != nil {
		s.setupLinks.Withdraw(c.Name, setuplink.Password)
	}
}

// SetupSteps returns what a user's setup link still allows at the given replicated time: nothing, unless it has the
// token with that hash.
func (m *Machine) SetupSteps(user string, tokenHash []byte, clockMS int64) session.SetupSteps {
	return withReadLock(m, func(s *state) session.SetupSteps {
		steps := s.setupLinks.Steps(user, tokenHash, clockMS)
		return session.SetupSteps{Password: steps&setuplink.Password != 0, SecondFactor: steps&setuplink.SecondFactor != 0}
	})
}
