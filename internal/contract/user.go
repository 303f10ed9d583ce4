package contract

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/session"
)

// RoleNames lists the known roles for help texts and errors.
const RoleNames = "user, service, readonly, helpdesk, backup or admin"

// Roles lists the known roles. Each precedes those that include it.
func Roles() []session.Role {
	return []session.Role{session.RoleUser, session.RoleService, session.RoleReadOnly, session.RoleHelpDesk,
		session.RoleBackup, session.RoleAdmin}
}

// NormalizeRoles validates, sorts and dedupes roles; none means RoleUser.
func NormalizeRoles(roles []session.Role) ([]session.Role, error) {
	if len(roles) == 0 {
		return []session.Role{session.RoleUser}, nil
	}
	for _, r := range roles {
		if !slices.Contains(Roles(), r) {
			return nil, session.Invalid("roles", "%q is not a role: use %s", truncateForError(string(r)), RoleNames)
		}
	}
	sorted := slices.Clone(roles)
	slices.Sort(sorted)
	return slices.Compact(sorted), nil
}

// NormalizePolicyNames validates the policies that a user may log in under. An empty list allows the policies that are
// open to all users: see IsPolicyOpenToAll.
func NormalizePolicyNames(names []string) ([]string, error) {
	if len(names) > MaxPoliciesPerUser {
		return nil, session.TooLarge("policies", "a user has at most %d policies", MaxPoliciesPerUser)
	}
	for i, name := range names {
		if err := ValidatePolicyName(name); err != nil {
			return nil, err
		}
		if slices.Contains(names[:i], name) {
			return nil, session.Invalid("policies", "%q is named twice", name)
		}
	}
	return names, nil
}

// Users manages user accounts. Reads require ScopeRead, Unlock ScopeRevoke, and changes ScopeAdmin. As an exception,
// users may call UpdateUser to change their own password; it returns CodeForbidden if the current password is wrong.
type Users interface {
	CreateUser(ctx context.Context, c Call, u session.NewUser) (session.UserResult, error)
	GetUser(ctx context.Context, c Call, name string) (session.UserResult, error)
	ListUsers(ctx context.Context, c Call, p session.PageRequest) (session.UserList, error)
	UpdateUser(ctx context.Context, c Call, name string, ch session.UserChange) (session.UserResult, error)
	DeleteUser(ctx context.Context, c Call, name string) (session.ResponseMeta, error)
	// ResetSecondFactors removes all second factors of a user. CodeNotFound: the user has none.
	ResetSecondFactors(ctx context.Context, c Call, name string) (session.ResponseMeta, error)
	// IssueSetupLink returns a one-time link with which a user sets a password or enrolls the first second factor.
	IssueSetupLink(ctx context.Context, c Call, name string, steps session.SetupSteps) (session.SetupLink, error)
	// Unlock resets the counters of wrong passwords, so that throttled logins are accepted again at once.
	Unlock(ctx context.Context, c Call, w session.UnlockRequest) (session.UnlockResult, error)
}

// Preferences of one user.
type Preferences struct {
	Values session.Attributes
	session.ResponseMeta
}
