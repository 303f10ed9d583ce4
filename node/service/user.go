package service

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// CreateUser creates a user. A user without a password can log in only through a trusted login or a directory. It
// requires role admin. Errors: CodeExists, CodeInvalid, CodeConflict (MD5Login without a seal key).
func (s *Service) CreateUser(ctx context.Context, c contract.Call, u session.NewUser) (session.UserResult, error) {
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
// password revokes the user's sessions except the caller's and resets the user's throttle. Other errors: CodeNotFound,
// CodeExists (the new name is taken), CodeVersionMismatch (ch.IfMatch), CodeInvalid.
func (s *Service) UpdateUser(
	ctx context.Context,
	c contract.Call,
	name string,
	ch session.UserChange,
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

// putUser validates a change, hashes the password, and writes.
func (s *Service) putUser(
	ctx context.Context,
	c contract.Call,
	name string,
	ch session.UserChange,
	put *fsmpb.PutUser,
) (session.UserResult, error) {
	folded, err := canonicalUserName(name, ch, put)
	if err != nil {
		return session.UserResult{}, err
	}
	put.Name = folded
	if err := copyUserChange(ch, put); err != nil {
		return session.UserResult{}, err
	}
	p, err := s.authorizeUserChange(ctx, c, ch, put)
	if err != nil {
		return session.UserResult{}, err
	}
	put.Caller = p.toCallerOrOwnerProto(contract.ScopeAdmin)
	if err := s.setSealedPasswordMD5(ch, put); err != nil {
		return session.UserResult{}, err
	}
	if ch.Password != nil {
		hash, err := s.config.Hasher.Hash(ctx, *ch.Password)
		if err != nil {
			return session.UserResult{}, contract.AsError("hash password", err)
		}
		put.PasswordHash = &hash
		if p.record.User == folded {
			put.ExceptId = slices.Clone(p.record.ID[:])
		} else { // users must not reset their own login throttle, which also counts wrong second factors
			put.ResetAttempts = ptr(uint32(s.hashUserForLoginThrottle(folded)))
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

// canonicalUserName folds the name of the user to change. An application user has no account here and can only be
// disabled or enabled.
func canonicalUserName(name string, ch session.UserChange, put *fsmpb.PutUser) (string, error) {
	owner, err := username.FoldOwner(name)
	if err != nil || !username.IsAppUser(owner) {
		return owner, err
	}
	disabled := session.UserChange{Disabled: ch.Disabled, IfMatch: ch.IfMatch}
	if put.Mode != fsmpb.PutUser_MODE_UPDATE || ch.Disabled == nil || ch != disabled ||
		username.IsSharedAnonymousOwner(owner) {
		return username.Fold(name) // returns the validation error
	}
	return owner, nil
}

// userNameAfterChange returns the user's name after the change.
func userNameAfterChange(put *fsmpb.PutUser) string {
	if put.NewName != "" {
		return put.NewName
	}
	return put.Name
}

// copyUserChange validates and copies the parts of a change that need no hashing or sealing.
func copyUserChange(ch session.UserChange, put *fsmpb.PutUser) error {
	if ch.Name != nil {
		folded, err := username.Fold(*ch.Name)
		if err != nil {
			return err
		}
		if folded != put.Name {
			put.NewName = folded
		}
	}
	if ch.Password != nil {
		if err := passwordpolicy.ValidateForUser(userNameAfterChange(put), *ch.Password); err != nil {
			return err
		}
	}
	if ch.Roles != nil {
		roles, err := contract.NormalizeRoles(*ch.Roles)
		if err != nil {
			return err
		}
		put.Roles = fsm.RolesToProto(roles)
	}
	if ch.Policies != nil {
		policies, err := contract.NormalizePolicyNames(*ch.Policies)
		if err != nil {
			return err
		}
		put.Policies = &fsmpb.NameList{Names: policies}
	}
	if ch.Sites != nil {
		sites, err := contract.NormalizeSites(*ch.Sites)
		if err != nil {
			return err
		}
		put.Sites = &fsmpb.NameList{Names: sites}
	}
	if ch.Groups != nil {
		info, err := contract.NormalizeUserInfo(session.UserInfo{Groups: *ch.Groups})
		if err != nil {
			return err
		}
		put.Groups = &fsmpb.NameList{Names: info.Groups}
	}
	if put.Email = ch.Email; ch.Email != nil {
		return contract.ValidateEmail(*ch.Email)
	}
	return nil
}

// readUserOnceApplied returns the user once this node has applied the write at index.
func (s *Service) readUserOnceApplied(ctx context.Context, name string, index uint64) (session.UserResult, error) {
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return session.UserResult{}, contract.ErrOutcomeUnknown() // committed, but the resulting state is unknown
	}
	record, ok := s.lookupAccount(name)
	if !ok {
		return session.UserResult{}, contract.ErrNoSuchUser()
	}
	return session.UserResult{
		User: record.User, ResponseMeta: s.flagResultAsNodeLocal(s.core.ResponseMetaForWrite(index)),
	}, nil
}

// lookupAccount returns a stored user, or the zero record.
func (s *Service) lookupAccount(name string) (fsm.UserRecord, bool) {
	record, ok := s.fsm.User(name)
	if !ok || record.Shell {
		return fsm.UserRecord{}, false
	}
	return record, true
}

// GetUser returns a user. It requires ScopeRead. An unknown name is contract.ErrNoSuchUser.
func (s *Service) GetUser(ctx context.Context, c contract.Call, name string) (session.UserResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.FoldOwner(name)
	if err != nil {
		return session.UserResult{}, err
	}
	p, err := s.authorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.UserResult{}, err
	}
	record, ok := s.lookupAccount(folded)
	if !ok {
		return session.UserResult{}, contract.ErrNoSuchUser()
	}
	return session.UserResult{
		User: record.User, ResponseMeta: s.flagResultAsNodeLocal(s.core.ResponseMetaForRead(c, p.point)),
	}, nil
}

// DeleteUser deletes a user and revokes the user's sessions. It requires role admin.
func (s *Service) DeleteUser(ctx context.Context, c contract.Call, name string) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.FoldOwner(name)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	p, err := s.authenticateAs(ctx, c, contract.ScopeAdmin)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_DeleteUser{DeleteUser: &fsmpb.DeleteUser{
		Name: folded, Caller: p.toCallerProto(contract.ScopeAdmin),
	}}})
	if err != nil {
		return session.ResponseMeta{}, err
	}
	return s.core.ResponseMetaForWrite(index), nil
}

// Unlock resets the failed password attempts of a user or of a client address, so that throttled logins are accepted
// again at once. w must name exactly one of the two (otherwise CodeInvalid). It returns the number of counters reset
// and requires contract.ScopeRevoke.
func (s *Service) Unlock(
	ctx context.Context, c contract.Call, w session.LoginThrottleResetRequest,
) (session.LoginThrottleResetResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	reset, err := s.resetLoginAttemptsCommand(w)
	if err != nil {
		return session.LoginThrottleResetResult{}, err
	}
	p, err := s.authenticateAs(ctx, c, contract.ScopeRevoke)
	if err != nil {
		return session.LoginThrottleResetResult{}, err
	}
	reset.Caller = p.toCallerProto(contract.ScopeRevoke)
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_ResetAttempts{ResetAttempts: reset}})
	if err != nil {
		return session.LoginThrottleResetResult{}, err
	}
	return session.LoginThrottleResetResult{
		Count: int(result.GetCount()), ResponseMeta: s.core.ResponseMetaForWrite(index),
	}, nil
}

func (s *Service) resetLoginAttemptsCommand(w session.LoginThrottleResetRequest) (*fsmpb.ResetAttempts, error) {
	if (w.User == "") != w.ClientAddress.IsValid() {
		return nil, session.Invalid("user", "specify either a user or a client_ip")
	}
	if w.User == "" {
		return &fsmpb.ResetAttempts{Address: addressBytes(w.ClientAddress)}, nil
	}
	name, err := username.Fold(w.User)
	if err != nil {
		return nil, err
	}
	return &fsmpb.ResetAttempts{User: name, UserHash: uint32(s.hashUserForLoginThrottle(name))}, nil
}
