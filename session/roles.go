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

// GainsRights reports whether after allows anything that before does not.
func GainsRights(before, after []Role) bool {
	return slices.ContainsFunc(impliedRoles(after), func(r Role) bool { return !slices.Contains(impliedRoles(before), r) })
}
