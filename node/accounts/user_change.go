package accounts

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/session"
)

// authorizeChange authorizes an admin, or a user who changes only their own password. Changing one's own password
// always requires the current one, so that an attacker with an open session cannot take over the account.
func (s *UserService) authorizeChange(
	ctx context.Context, c contract.Call, ch session.UserChange, put *fsmpb.PutUser,
) (*access.Principal, error) {
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	p, err := s.authorizer.Authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	own := !c.Operator && p.Session().User == put.Name && put.Mode == fsmpb.PutUser_MODE_UPDATE
	needed := contract.ScopeAdmin
	if own && changesOnlyPassword(ch) {
		needed = contract.ScopeAccount
	}
	if err := p.Require(needed); err != nil {
		return nil, err
	}
	if ch.CurrentPassword != nil && !(own && ch.Password != nil) {
		return nil, session.Invalid(
			"current_password",
			"is accepted only together with a new password for the caller's own user",
		)
	}
	if err := s.authorizer.TouchCaller(ctx, p); err != nil {
		return nil, err
	}
	if !own || ch.Password == nil {
		return p, nil
	}
	return p, s.verifyCurrentPassword(ctx, c, ch, put)
}

// changesOnlyPassword reports whether ch sets a new password and no other field of the account. A field that is added
// to UserChange thus needs an admin unless it is listed here.
func changesOnlyPassword(ch session.UserChange) bool {
	password := session.UserChange{
		Password: ch.Password, CurrentPassword: ch.CurrentPassword, RevokePermanent: ch.RevokePermanent, IfMatch: ch.IfMatch,
	}
	return ch.Password != nil && ch == password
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
func (s *UserService) copyUserChange(ch session.UserChange, put *fsmpb.PutUser) error {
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
		if err := s.rules.ValidateForUser(userNameAfterChange(put), *ch.Password); err != nil {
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
	put.Email = ch.Email
	if ch.Email != nil {
		return contract.ValidateEmail(*ch.Email)
	}
	return nil
}
