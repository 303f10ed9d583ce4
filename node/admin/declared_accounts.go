package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// Declarer applies the accounts that a node's configuration declares.
type Declarer struct {
	core         *core.Core
	fsm          *fsm.Machine
	users        Users
	applications Applications
	sessions     Sessions
	policies     []session.Policy
	logger       *slog.Logger

	mu       sync.Mutex
	rejected []DeclaredAccount // in the latest complete ApplyDeclaredAccounts
}

// Users is what a Declarer needs of package accounts.
type Users interface {
	GetUser(ctx context.Context, c contract.Call, name string) (session.UserResult, error)
	CreateUser(ctx context.Context, c contract.Call, u session.NewUser) (session.UserResult, error)
}

// Applications is what a Declarer needs of package apps.
type Applications interface {
	EnsureApplication(ctx context.Context, wanted session.Application) error
}

// Sessions is what a Declarer needs of package sessions.
type Sessions interface {
	ListSessions(context.Context, contract.Call, session.Filter, session.PageRequest) (session.SessionList, error)
}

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

func (a DeclaredAccount) usesPolicy(name string) bool {
	if a.Application != nil && a.Application.Policy == name {
		return true
	}
	return slices.Contains(a.Policies, name)
}

// ApplyDeclaredAccounts creates the accounts, updates the settings of the applications, and adds and revokes keys. It
// writes nothing if the cluster already matches, and all nodes may call it at once. It returns an error only if a retry
// can succeed. An account that the cluster rejects is logged and skipped, so that it cannot stop the node from serving.
func (d *Declarer) ApplyDeclaredAccounts(ctx context.Context, accounts []DeclaredAccount) error {
	var rejected []DeclaredAccount
	queue := d.existingApplicationsFirst(accounts)
	for i := 0; i < len(queue); i++ {
		a, isFirstAttempt := queue[i], i < len(accounts)
		switch err := d.apply(ctx, a); {
		case err == nil:
		case ctx.Err() != nil || isTransient(err):
			return fmt.Errorf("apply account %s: %w", a.Name, err)
		case isFirstAttempt && session.CodeOf(err) == session.CodeOutOfMemory:
			queue = append(queue, a) // a later account can lower the quota that is in its way
		default:
			rejected = append(rejected, a)
			d.logger.Error("a declared account is rejected; correct it and restart the node",
				slog.String("account", a.Name), slog.Any("error", err))
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.rejected = rejected
	return nil
}

// RejectedAccounts returns the accounts that the latest successful ApplyDeclaredAccounts has skipped.
func (d *Declarer) RejectedAccounts() []DeclaredAccount {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.rejected)
}

// existingApplicationsFirst returns a reordered copy. The new settings of an application decide how much memory it can
// give up for a new one.
func (d *Declarer) existingApplicationsFirst(accounts []DeclaredAccount) []DeclaredAccount {
	var existing, others []DeclaredAccount
	for _, a := range accounts {
		if d.fsm.AppSettings(a.Name) != nil {
			existing = append(existing, a)
		} else {
			others = append(others, a)
		}
	}
	return append(existing, others...)
}

// isTransient reports whether a retry can succeed although the declaration and the cluster's data stay the same.
func isTransient(err error) bool {
	return slices.Contains([]session.Code{
		session.CodeNoQuorum, session.CodeOutcomeUnknown, session.CodeUnavailable, session.CodeOverloaded,
		session.CodeIndexTimeout,
	}, session.CodeOf(err))
}

func (d *Declarer) collect(out metric.SampleWriter) {
	out.Gauge("declared_accounts_rejected",
		"Accounts in this node's configuration that the cluster rejected at the node's start or after a restore.",
		float64(len(d.RejectedAccounts())))
}

func (d *Declarer) apply(ctx context.Context, a DeclaredAccount) error {
	// Revoke first, so that a mistake in the rest of the declaration cannot keep a leaked key valid.
	err := d.declareKeys(ctx, DeclaredAccount{Name: a.Name, Role: a.Role, RevokedKeys: a.RevokedKeys})
	if err != nil && session.CodeOf(err) != session.CodeNotFound {
		return err
	}
	for _, p := range d.policies { // the leader may still have an older configuration
		if a.usesPolicy(p.Name) {
			if err := seedPolicy(ctx, d.core, d.fsm, p); err != nil {
				return err
			}
		}
	}
	err = d.ensureAccount(ctx, a)
	if session.CodeOf(err) == session.CodeExists { // another node may just have created it
		err = d.ensureAccount(ctx, a)
	}
	// The others' data decides whether a quota fits. That must not keep an application from getting its new key.
	_, isApplication := d.fsm.Application(a.Name)
	keepsOldSettings := isApplication && session.CodeOf(err) == session.CodeOutOfMemory
	if err != nil && !keepsOldSettings {
		return err
	}
	if err := d.declareKeys(ctx, a); err != nil {
		return err
	}
	return cmp.Or(d.logKeyMismatches(ctx, a), err)
}

func (d *Declarer) ensureAccount(ctx context.Context, a DeclaredAccount) error {
	if a.Application != nil {
		return d.applications.EnsureApplication(ctx, *a.Application)
	}
	return d.ensureAPIKeyAccount(ctx, a)
}

// ensureAPIKeyAccount creates the account if it is missing. Its password is random and discarded: without one, a
// directory user of the same name would get its role.
func (d *Declarer) ensureAPIKeyAccount(ctx context.Context, a DeclaredAccount) error {
	operator := contract.Call{Operator: true}
	user, err := d.users.GetUser(ctx, operator, a.Name)
	if session.CodeOf(err) == session.CodeNotFound {
		_, err = d.users.CreateUser(ctx, operator, session.NewUser{
			Name: a.Name, Password: rand.Text(), Roles: []session.Role{a.Role}, Policies: a.Policies, Sites: a.Sites,
		})
		return err
	}
	_, isApplication := d.fsm.Application(a.Name)
	switch {
	case err != nil:
		return err
	case isApplication || !user.HasRole(a.Role):
		return session.Invalid("name", "belongs to an application, or to a user without the role %s", a.Role)
	case len(a.Policies) > 0 && !slices.Equal(a.Policies, user.Policies):
		return session.Invalid("policies", "differ from the user's, %q: change those with hydrastore user set", user.Policies)
	case len(a.Sites) > 0 && !slices.Equal(a.Sites, user.Sites):
		return session.Invalid("sites", "differ from the user's, %q: change those with hydrastore user set", user.Sites)
	}
	return nil
}

// declareKeys submits the keys and revocations that the cluster lacks.
func (d *Declarer) declareKeys(ctx context.Context, a DeclaredAccount) error {
	declare := &fsmpb.DeclareKeys{
		User: a.Name, Role: fsm.RolesToProto([]session.Role{a.Role}).Roles[0], Caller: &fsmpb.Caller{System: true},
	}
	for _, hash := range a.Keys {
		if !d.fsm.WasKeyIDDeclared(fsm.DeclaredKeyID(hash)) {
			declare.KeyHashes = append(declare.KeyHashes, hash[:])
		}
	}
	for _, id := range a.RevokedKeys {
		if _, active := d.fsm.SessionByID(id); active || !d.fsm.WasKeyIDDeclared(id) {
			declare.RevokedIds = append(declare.RevokedIds, id[:])
		}
	}
	if len(declare.KeyHashes)+len(declare.RevokedIds) == 0 {
		return nil
	}
	ctx, cancel := d.core.WithTimeout(ctx)
	defer cancel()
	_, err := d.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_DeclareKeys{DeclareKeys: declare}})
	return err
}

// logKeyMismatches logs the declared keys that are invalid, and the valid keys that are not declared.
func (d *Declarer) logKeyMismatches(ctx context.Context, a DeclaredAccount) error {
	valid, err := d.sessions.ListSessions(ctx, contract.Call{Operator: true},
		session.Filter{User: a.Name, Permanent: true},
		session.PageRequest{})
	if err != nil {
		return err
	}
	for _, hash := range a.Keys {
		record, found := d.fsm.SessionByKey(hash)
		if !found || record.User != a.Name {
			d.logger.Error("a declared key was revoked or belongs to another account; replace it with a new key",
				slog.String("account", a.Name), slog.String("id", fsm.DeclaredKeyID(hash).String()))
		}
		valid.Items = slices.DeleteFunc(valid.Items, func(v session.Session) bool { return v.ID == record.ID })
	}
	for _, undeclared := range valid.Items {
		d.logger.Warn("a valid key is not in keys_file; when no client uses it, add its ID to revoked_keys",
			slog.String("account", a.Name), slog.String("id", undeclared.ID.String()))
	}
	return nil
}
