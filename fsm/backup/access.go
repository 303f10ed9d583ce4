package backup

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// RegainedAccess lists the application keys, then the accounts, that have access in the backup which they lack in the
// current state. A state without accounts has no lockout to undo, so its list is empty.
func (c *Importer) RegainedAccess(current *fsm.Machine) []session.RegainedAccess {
	if len(current.ListUsers("", 1)) == 0 {
		return nil
	}
	all := c.regainedAppKeys(current)
	for after := ""; ; {
		page := c.source.ListUsers(after, session.MaxPageSize)
		if len(page) == 0 {
			return all
		}
		for _, u := range page {
			if reasons := regainedAccessReasons(u, current); len(reasons) > 0 {
				all = append(all, session.RegainedAccess{User: u.Name, Reasons: reasons})
			}
			after = u.Name
		}
	}
}

func regainedAccessReasons(restored fsm.UserRecord, current *fsm.Machine) (reasons []string) {
	now, exists := current.User(restored.Name)
	switch {
	case restored.Disabled:
		return nil
	case !exists || now.Shell:
		return []string{session.RegainRecreated}
	case now.Disabled:
		reasons = append(reasons, session.RegainEnabled)
	}
	if restored.PasswordHash != now.PasswordHash { // also without one: a directory then verifies the password
		reasons = append(reasons, session.RegainOlderPassword)
	}
	if slices.ContainsFunc(restored.Roles, func(r session.Role) bool { return !now.HasRole(r) }) {
		reasons = append(reasons, session.RegainMoreRoles)
	}
	return reasons
}

func (c *Importer) regainedAppKeys(current *fsm.Machine) (all []session.RegainedAccess) {
	if len(c.source.Applications()) == 0 {
		return nil
	}
	for s := range c.source.ExportSessions() {
		if c.isApplicationKey(s) && current.AppSettingsByKey(session.KeyHash(s.KeyHash)) == nil {
			all = append(all, session.RegainedAccess{
				User: s.User, SessionID: session.ID(s.Id).String(), Reasons: []string{session.RegainApplicationKey},
			})
		}
	}
	return all
}

func (c *Importer) isApplicationKey(s fsm.ExportedSession) bool {
	if !s.Permanent || s.Value != nil || len(s.Parent) > 0 {
		return false
	}
	_, ok := c.source.Application(s.User)
	return ok
}
