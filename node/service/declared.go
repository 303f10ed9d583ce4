package service

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// DeclaredAccount is an application or an API key account that a node's configuration defines (docs/adr/0116).
type DeclaredAccount struct {
	Name        string               // folded
	Application *session.Application // normalized; nil for an API key account
	Role        session.Role         // of the keys; RoleService for an application
	Policies    []string             // of an API key account; its keys get the first. nil = the default policy
	Sites       []string             // of an API key account with role service; normalized
	Keys        []session.KeyHash    // each is added once, and stays valid until it is revoked
	RevokedKeys []session.ID         // sessions of the account that must never be valid
}

// ApplyDeclaredAccounts creates the accounts, updates the settings of the applications, and adds and revokes keys. It
// writes nothing if the cluster already matches, and all nodes may call it at once. It returns an error only if a retry
// can succeed. An account that the cluster rejects is logged and skipped, so that it cannot stop the node from serving.
func (s *Service) ApplyDeclaredAccounts(ctx context.Context, accounts []DeclaredAccount) error {
	for _, a := range accounts {
		switch err := s.applyDeclaredAccount(ctx, a); {
		case err == nil:
		case ctx.Err() != nil || slices.Contains([]session.Code{
			session.CodeNoQuorum, session.CodeOutcomeUnknown, session.CodeUnavailable, session.CodeOverloaded,
			session.CodeIndexTimeout,
		}, session.CodeOf(err)):
			return fmt.Errorf("apply account %s: %w", a.Name, err)
		default:
			s.logger.Error("a declared account is rejected; correct it and restart the node",
				slog.String("account", a.Name), slog.Any("error", err))
		}
	}
	return nil
}

func (s *Service) applyDeclaredAccount(ctx context.Context, a DeclaredAccount) error {
	// Revoke first, so that a mistake in the rest of the declaration cannot keep a leaked key valid.
	err := s.declareKeys(ctx, DeclaredAccount{Name: a.Name, Role: a.Role, RevokedKeys: a.RevokedKeys})
	if err != nil && session.CodeOf(err) != session.CodeNotFound {
		return err
	}
	for _, p := range s.config.Policies { // the leader may still have an older configuration
		if slices.Contains(a.Policies, p.Name) || a.Application != nil && p.Name == a.Application.Policy {
			if err := s.seedPolicy(ctx, p); err != nil {
				return err
			}
		}
	}
	ensureAccount := s.ensureAPIKeyAccount
	if a.Application != nil {
		ensureAccount = s.ensureApplication
	}
	err = ensureAccount(ctx, a)
	if session.CodeOf(err) == session.CodeExists { // another node may just have created it
		err = ensureAccount(ctx, a)
	}
	if err == nil {
		err = s.declareKeys(ctx, a)
	}
	if err != nil {
		return err
	}
	return s.logKeyMismatches(ctx, a)
}

// ensureApplication creates the application, or replaces its settings if they differ.
func (s *Service) ensureApplication(ctx context.Context, a DeclaredAccount) error {
	operator, wanted := contract.Call{Operator: true}, *a.Application
	current, _, err := s.GetApplication(ctx, operator, a.Name)
	if session.CodeOf(err) == session.CodeNotFound {
		put, err := s.createApplicationCommand()
		if err == nil {
			_, _, err = s.putApplication(ctx, operator, wanted, put)
		}
		return err
	}
	if wanted.Framework == "" && wanted.Profile == "" {
		wanted.Framework = current.Framework // keep the detected one
	}
	if err == nil && !proto.Equal(fsm.AppSettingsToProto(wanted), fsm.AppSettingsToProto(current)) {
		_, _, err = s.UpdateApplication(ctx, operator, wanted)
	}
	return err
}

// ensureAPIKeyAccount creates the account if it is missing. Its password is random and discarded: without one, a
// directory user of the same name would get its role.
func (s *Service) ensureAPIKeyAccount(ctx context.Context, a DeclaredAccount) error {
	operator := contract.Call{Operator: true}
	user, err := s.GetUser(ctx, operator, a.Name)
	if session.CodeOf(err) == session.CodeNotFound {
		_, err = s.CreateUser(ctx, operator,
			session.NewUser{Name: a.Name, Password: rand.Text(), Roles: []session.Role{a.Role}, Policies: a.Policies,
				Sites: a.Sites})
		return err
	}
	if _, isApplication := s.fsm.Application(a.Name); err == nil && (isApplication || !user.HasRole(a.Role)) {
		return session.Invalid("name", "belongs to an application, or to a user without the role %s", a.Role)
	}
	if err == nil && len(a.Policies) > 0 && !slices.Equal(a.Policies, user.Policies) {
		return session.Invalid("policies", "differ from the user's, %q: change those with hydrastore user set", user.Policies)
	}
	if err == nil && len(a.Sites) > 0 && !slices.Equal(a.Sites, user.Sites) {
		return session.Invalid("sites", "differ from the user's, %q: change those with hydrastore user set", user.Sites)
	}
	return err
}

// declareKeys submits the keys and revocations that the cluster lacks.
func (s *Service) declareKeys(ctx context.Context, a DeclaredAccount) error {
	declare := &fsmpb.DeclareKeys{
		User: a.Name, Role: fsm.RolesToProto([]session.Role{a.Role}).Roles[0], Caller: &fsmpb.Caller{System: true},
	}
	for _, hash := range a.Keys {
		if !s.fsm.WasKeyIDDeclared(fsm.DeclaredKeyID(hash)) {
			declare.KeyHashes = append(declare.KeyHashes, hash[:])
		}
	}
	for _, id := range a.RevokedKeys {
		if _, active := s.fsm.SessionByID(id); active || !s.fsm.WasKeyIDDeclared(id) {
			declare.RevokedIds = append(declare.RevokedIds, id[:])
		}
	}
	if len(declare.KeyHashes)+len(declare.RevokedIds) == 0 {
		return nil
	}
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	_, err := s.submitCommand(ctx, &fsmpb.Command{Kind: &fsmpb.Command_DeclareKeys{DeclareKeys: declare}})
	return err
}

// logKeyMismatches logs the declared keys that are invalid, and the valid keys that are not declared.
func (s *Service) logKeyMismatches(ctx context.Context, a DeclaredAccount) error {
	valid, err := s.ListSessions(ctx, contract.Call{Operator: true}, session.Filter{User: a.Name, Permanent: true},
		session.PageRequest{})
	if err != nil {
		return err
	}
	for _, hash := range a.Keys {
		record, found := s.fsm.SessionByKey(hash)
		if !found || record.User != a.Name {
			s.logger.Error("a declared key was revoked or belongs to another account; replace it with a new key",
				slog.String("account", a.Name), slog.String("id", fsm.DeclaredKeyID(hash).String()))
		}
		valid.Items = slices.DeleteFunc(valid.Items, func(v session.Session) bool { return v.ID == record.ID })
	}
	for _, undeclared := range valid.Items {
		s.logger.Warn("a valid key is not in keys_file; when no client uses it, add its ID to revoked_keys",
			slog.String("account", a.Name), slog.String("id", undeclared.ID.String()))
	}
	return nil
}
