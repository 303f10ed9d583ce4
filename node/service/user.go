package service

import (
	"context"
	"encoding/base64"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// CreateUser implements session.Users.
func (s *Service) CreateUser(ctx context.Context, c session.Call, u session.NewUser) (session.UserResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	put := &fsmpb.PutUser{Mode: fsmpb.PutUser_MODE_CREATE, Disabled: &u.Disabled}
	change := session.UserChange{Roles: &u.Roles, Policies: &u.Policies, MD5Login: &u.MD5Login}
	if u.Password != "" {
		change.Password = &u.Password
	}
	return s.putUser(ctx, c, u.Name, change, put)
}

// UpdateUser implements session.Users.
func (s *Service) UpdateUser(
	ctx context.Context,
	c session.Call,
	name string,
	ch session.UserChange,
) (session.UserResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	put := &fsmpb.PutUser{
		Mode:            fsmpb.PutUser_MODE_UPDATE,
		Disabled:        ch.Disabled,
		ExpectedVersion: ch.IfMatch,
		RevokePermanent: ch.EndPermanent,
	}
	return s.putUser(ctx, c, name, ch, put)
}

// putUser validates a change, hashes the password, and writes.
func (s *Service) putUser(
	ctx context.Context,
	c session.Call,
	name string,
	ch session.UserChange,
	put *fsmpb.PutUser,
) (session.UserResult, error) {
	folded, err := nameToPut(name, ch, put)
	if err != nil {
		return session.UserResult{}, err
	}
	put.Name = folded
	if err := fillUser(ch, put); err != nil {
		return session.UserResult{}, err
	}
	p, err := s.mayChangeUser(ctx, c, ch, put)
	if err != nil {
		return session.UserResult{}, err
	}
	put.Caller = p.authority(true, fsmpb.Role_ROLE_ADMIN)
	if err := s.fillVerifier(ch, put); err != nil {
		return session.UserResult{}, err
	}
	if ch.Password != nil {
		hash, err := s.config.Hasher.Hash(ctx, *ch.Password)
		if err != nil {
			return session.UserResult{}, session.AsError("hash password", err)
		}
		put.PasswordHash = &hash
		put.ResetAttempts = ptr(uint32(s.attemptHash(folded)))
		if p.record.User == folded {
			put.ExceptId = slices.Clone(p.record.ID[:])
		}
	}
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutUser{PutUser: put}})
	switch code := session.CodeOf(err); {
	case ch.IfMatch == nil && code == session.CodeVersionMismatch:
		err = session.ErrUserChanged()
	case code == session.CodeNotFound && put.GetDisabled():
		err = session.ErrNobodyToDisable()
	}
	if err != nil {
		return session.UserResult{}, err
	}
	return s.userAfter(ctx, nameAfter(put), index)
}

// nameToPut folds the name of the user that a change is about. An application's user can be disabled, and enabled
// again: it has no account here that could be more.
func nameToPut(name string, ch session.UserChange, put *fsmpb.PutUser) (string, error) {
	owner, err := session.FoldOwner(name)
	if err != nil || !session.IsPerson(owner) {
		return owner, err
	}
	disabled := session.UserChange{Disabled: ch.Disabled, IfMatch: ch.IfMatch}
	if put.Mode != fsmpb.PutUser_MODE_UPDATE || ch.Disabled == nil || ch != disabled || session.AreVisitors(owner) {
		return session.FoldUserName(name) // which says what is wrong
	}
	return owner, nil
}

// nameAfter is the user's name when a change is made.
func nameAfter(put *fsmpb.PutUser) string {
	if put.NewName != "" {
		return put.NewName
	}
	return put.Name
}

// fillUser translates the parts of a change that need no work.
func fillUser(ch session.UserChange, put *fsmpb.PutUser) error {
	if ch.Name != nil {
		folded, err := session.FoldUserName(*ch.Name)
		if err != nil {
			return err
		}
		if folded != put.Name {
			put.NewName = folded
		}
	}
	if ch.Password != nil {
		if err := session.ValidateNewPassword(nameAfter(put), *ch.Password); err != nil {
			return err
		}
	}
	if ch.Roles != nil {
		roles, err := session.NormalRoles(*ch.Roles)
		if err != nil {
			return err
		}
		put.Roles = fsm.RolesToProto(roles)
	}
	if ch.Policies != nil {
		policies, err := session.NormalPolicyNames(*ch.Policies)
		if err != nil {
			return err
		}
		put.Policies = &fsmpb.NameList{Names: policies}
	}
	return nil
}

// userAfter shows the user as it stands after an own write at index.
func (s *Service) userAfter(ctx context.Context, name string, index uint64) (session.UserResult, error) {
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return session.UserResult{}, session.ErrOutcomeUnknown() // written, but what it looks like now is not known
	}
	record, ok := s.account(name)
	if !ok {
		return session.UserResult{}, session.ErrNoSuchUser()
	}
	return session.UserResult{User: record.User, Meta: s.ofOwner(s.core.WriteMeta(index))}, nil
}

// account finds a stored user; the zero record when there is none.
func (s *Service) account(name string) (fsm.UserRecord, bool) {
	record, ok := s.fsm.User(name)
	if !ok || record.Shell {
		return fsm.UserRecord{}, false
	}
	return record, true
}

// GetUser implements session.Users.
func (s *Service) GetUser(ctx context.Context, c session.Call, name string) (session.UserResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := session.FoldOwner(name)
	if err != nil {
		return session.UserResult{}, err
	}
	p, err := s.reader(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.UserResult{}, err
	}
	record, ok := s.account(folded)
	if !ok {
		return session.UserResult{}, session.ErrNoSuchUser()
	}
	return session.UserResult{User: record.User, Meta: s.ofOwner(s.core.ReadMeta(c, p.point))}, nil
}

// ListUsers implements session.Users.
func (s *Service) ListUsers(ctx context.Context, c session.Call, p session.Page) (session.UserList, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	limit, err := p.Size()
	if err != nil {
		return session.UserList{}, err
	}
	after, err := base64.RawURLEncoding.DecodeString(p.Cursor)
	if err != nil || len(after) > session.MaxUserNameBytes {
		return session.UserList{}, session.ErrCursor()
	}
	caller, err := s.reader(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.UserList{}, err
	}
	records := s.fsm.ListUsers(string(after), limit+1)
	list := session.UserList{Meta: s.ofOwner(s.core.ReadMeta(c, caller.point))}
	if len(records) > limit {
		records = records[:limit]
		list.NextCursor = base64.RawURLEncoding.EncodeToString([]byte(records[limit-1].Name))
	}
	for _, r := range records {
		list.Items = append(list.Items, r.User)
	}
	return list, nil
}

// DeleteUser implements session.Users.
func (s *Service) DeleteUser(ctx context.Context, c session.Call, name string) (session.Meta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := session.FoldOwner(name)
	if err != nil {
		return session.Meta{}, err
	}
	p, err := s.authenticateAs(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.Meta{}, err
	}
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_DeleteUser{DeleteUser: &fsmpb.DeleteUser{
		Name: folded, Caller: p.authority(false, fsmpb.Role_ROLE_ADMIN),
	}}})
	if err != nil {
		return session.Meta{}, err
	}
	return s.core.WriteMeta(index), nil
}

// Unlock implements session.Users.
func (s *Service) Unlock(ctx context.Context, c session.Call, w session.WrongPasswords) (session.Unlocked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	forget, err := s.forgetAttempts(w)
	if err != nil {
		return session.Unlocked{}, err
	}
	p, err := s.authenticateAs(ctx, c, session.RoleAdmin)
	if err != nil {
		return session.Unlocked{}, err
	}
	forget.Caller = p.authority(false, fsmpb.Role_ROLE_ADMIN)
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_ResetAttempts{ResetAttempts: forget}})
	if err != nil {
		return session.Unlocked{}, err
	}
	return session.Unlocked{Count: int(result.GetCount()), Meta: s.core.WriteMeta(index)}, nil
}

func (s *Service) forgetAttempts(w session.WrongPasswords) (*fsmpb.ResetAttempts, error) {
	if (w.User == "") != w.ClientAddress.IsValid() {
		return nil, session.Invalid("user", "name either a user or a client_ip")
	}
	if w.User == "" {
		return &fsmpb.ResetAttempts{Address: addressBytes(w.ClientAddress)}, nil
	}
	name, err := session.FoldUserName(w.User)
	if err != nil {
		return nil, err
	}
	return &fsmpb.ResetAttempts{User: name, UserHash: uint32(s.attemptHash(name))}, nil
}
