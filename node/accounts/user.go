package accounts

import (
	"context"
	"log/slog"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// UserService creates, reads, changes and deletes accounts.
type UserService struct {
	core       *core.Core
	fsm        *fsm.Machine
	log        core.Log
	sealing    *sealing.Keyring
	authorizer *access.Authorizer
	passwords  *authn.Passwords
	throttle   *authn.Throttle
	hasher     *auth.Hasher
	factors    *authn.SecondFactors
	rules      passwordpolicy.Rules
	setupPage  string
	owner      string
	logger     *slog.Logger
}

// CreateUser creates a user. A user without a password can log in only through a trusted login or a directory. It
// requires role admin. Errors: CodeExists, CodeInvalid, CodeConflict (MD5Login without a seal key).
func (s *UserService) CreateUser(ctx context.Context, c contract.Call, u session.NewUser) (session.UserResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	put := &fsmpb.PutUser{Mode: fsmpb.PutUser_MODE_CREATE, Disabled: &u.Disabled}
	change := session.UserChange{Roles: &u.Roles, Policies: &u.Policies, MD5Login: &u.MD5Login}
	if !u.UserInfo.IsZero() {
		change.Email, change.Groups = &u.Email, &u.Groups
	}
	if len(u.Sites) > 0 {
		change.Sites = &u.Sites
	}
	if u.Password != "" {
		change.Password = &u.Password
	}
	return s.putUser(ctx, c, u.Name, change, put)
}

// UpdateUser merges ch into a user; nil fields are left unchanged. It requires role admin, except that users may change
// their own password. Changing one's own password always requires CurrentPassword (CodeForbidden if it is wrong). A new
// password revokes the user's sessions. It spares the caller's, unless that belongs to a site or the console. One that
// another user sets also resets the user's throttle. Other errors: CodeNotFound, CodeExists (the new name is taken),
// CodeVersionMismatch (ch.IfMatch), CodeInvalid.
func (s *UserService) UpdateUser(
	ctx context.Context, c contract.Call, name string, ch session.UserChange,
) (session.UserResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	put := &fsmpb.PutUser{
		Mode:            fsmpb.PutUser_MODE_UPDATE,
		Disabled:        ch.Disabled,
		ExpectedVersion: ch.IfMatch,
		RevokePermanent: ch.RevokePermanent,
	}
	return s.putUser(ctx, c, name, ch, put)
}

// GetUser returns a user. It requires ScopeRead. An unknown name is contract.ErrNoSuchUser.
func (s *UserService) GetUser(ctx context.Context, c contract.Call, name string) (session.UserResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.FoldOwner(name)
	if err != nil {
		return session.UserResult{}, err
	}
	p, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.UserResult{}, err
	}
	record, ok := authn.Account(s.fsm, folded)
	if !ok {
		return session.UserResult{}, contract.ErrNoSuchUser()
	}
	result := session.UserResult{User: record.User, ResponseMeta: s.core.ResponseMetaForRead(c, p.ReadPoint())}
	result.Node = s.owner
	return result, nil
}

// DeleteUser deletes a user and revokes the user's sessions. It requires role admin.
func (s *UserService) DeleteUser(ctx context.Context, c contract.Call, name string) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.FoldOwner(name)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	p, err := s.authorizer.Authorize(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_DeleteUser{DeleteUser: &fsmpb.DeleteUser{
		Name: folded, Caller: p.Caller(contract.ScopeAdmin),
	}}})
	if err != nil {
		return session.ResponseMeta{}, err
	}
	return s.core.ResponseMetaForWrite(index), nil
}

// putUser validates a change, hashes the password, and writes.
func (s *UserService) putUser(
	ctx context.Context, c contract.Call, name string, ch session.UserChange, put *fsmpb.PutUser,
) (session.UserResult, error) {
	folded, err := canonicalUserName(name, ch, put)
	if err != nil {
		return session.UserResult{}, err
	}
	put.Name = folded
	if err := s.copyUserChange(ch, put); err != nil {
		return session.UserResult{}, err
	}
	p, err := s.authorizeChange(ctx, c, ch, put)
	if err != nil {
		return session.UserResult{}, err
	}
	put.Caller = p.CallerOrOwner(contract.ScopeAdmin)
	if err := s.setVerifier(ch, put); err != nil {
		return session.UserResult{}, err
	}
	if ch.Password != nil {
		hash, err := s.hasher.HashFor(ctx, p.Session().User, *ch.Password)
		if err != nil {
			return session.UserResult{}, contract.AsError("hash password", err)
		}
		put.PasswordHash = &hash
		switch {
		case p.Session().User != folded: // users must not reset their own throttle, which also counts wrong second factors
			put.ResetAttempts = new(uint32(s.throttle.HashUser(folded)))
		case !p.Session().Audience.IsBrowser(): // a stolen cookie must not outlive the password
			put.ExceptId = slices.Clone(p.Session().ID[:])
		}
	}
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutUser{PutUser: put}})
	switch code := session.CodeOf(err); {
	case ch.IfMatch == nil && code == session.CodeVersionMismatch:
		err = contract.ErrUserChanged()
	case code == session.CodeNotFound && put.GetDisabled():
		err = errNoUserToDisable()
	}
	if err != nil {
		return session.UserResult{}, err
	}
	return s.readUserOnceApplied(ctx, userNameAfterChange(put), index)
}

// readUserOnceApplied returns the user once this node has applied the write at index.
func (s *UserService) readUserOnceApplied(ctx context.Context, name string, index uint64) (session.UserResult, error) {
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return session.UserResult{}, contract.ErrOutcomeUnknown() // committed, but the resulting state is unknown
	}
	record, ok := authn.Account(s.fsm, name)
	if !ok {
		return session.UserResult{}, contract.ErrNoSuchUser()
	}
	result := session.UserResult{User: record.User, ResponseMeta: s.core.ResponseMetaForState(index)}
	result.Node = s.owner
	return result, nil
}

// errNoUserToDisable reports that the name has neither an account nor a session.
func errNoUserToDisable() *session.Error {
	return &session.Error{
		Code:  session.CodeNotFound,
		Field: "user",
		Message: "there is no user of this name, and no session under it; to block a user known only to a service or a " +
			"directory, create a disabled user without password",
	}
}
