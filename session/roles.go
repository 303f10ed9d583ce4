package session

import "slices"

// impliedRoles returns the roles whose rights are included in roles: service includes user, and admin includes all.
func impliedRoles(roles []Role) []Role {
	switch {
	case slices.Contains(roles, RoleAdmin):
		return []Role{RoleAdmin, RoleService, RoleUser}
	case slices.Contains(roles, RoleService):
		return []Role{RoleService, RoleUser}
	}
	return []Role{RoleUser}
}

// EffectiveRoles returns the sorted roles of a session, from the roles it was given and the account's current roles. A
// lost role takes effect immediately, a gained one at the session's next rotation.
func EffectiveRoles(given, account []Role) []Role {
	var out []Role
	for _, r := range []Role{RoleAdmin, RoleService, RoleUser} {
		named := slices.Contains(given, r) || slices.Contains(account, r)
		if named && slices.Contains(impliedRoles(given), r) && slices.Contains(impliedRoles(account), r) {
			out = append(out, r)
		}
	}
	return out
}

// GainsRights reports whether after allows anything that before does not.
func GainsRights(before, after []Role) bool {
	return slices.ContainsFunc(impliedRoles(after), func(r Role) bool { return !slices.Contains(impliedRoles(before), r) })
}
