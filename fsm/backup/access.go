package backup

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// RegainedAccess lists the application keys, then the accounts, that would regain access if the backup
// replaced the current state. The list is empty if the current state has no accounts.
func (c *Importer) RegainedAccess(current *fsm.Machine) []session.RegainedAccess {
	if len(current.ListUsers("", 1)) == 0 {
		return nil
	}
	all := c.appKeysRevivedByRestore(current)
	for after := ""; ; {
		page := c.source.Outline.ListUsers(after, session.MaxPageSize)
		if len(page) == 0 {
			return all
		}
		for _, u := range page {
			if reasons := reasonsRestoreRegrantsAccess(u, current); len(reasons) > 0 {
				all = append(all, session.RegainedAccess{User: u.Name, Reasons: reasons})
			}
			after = u.Name
		}
	}
}

func reasonsRestoreRegrantsAccess(restored fsm.UserRecord, current *fsm.Machine) (reasons []string) {
	now, exists := current.User(restored.Name)
	switch {
	case restored.Disabled:
		return nil
	case !exists || now.NoAccount:
		return []string{session.RegainRecreated}
	case now.Disabled:
		reasons = append(reasons, session.RegainEnabled)
	}
	if restored.PasswordHash != now.PasswordHash {
		// also if the backup has no hash: the user directory would then verify the password
		reasons = append(reasons, session.RegainOlderPassword)
	}
	if slices.ContainsFunc(restored.Roles, func(r session.Role) bool { return !now.HasRole(r) }) {
		reasons = append(reasons, session.RegainMoreRoles)
	}
	if slices.ContainsFunc(restored.Groups, func(g string) bool { return !slices.Contains(now.Groups, g) }) {
		reasons = append(reasons, session.RegainMoreGroups)
	}
	if slices.ContainsFunc(restored.Sites, func(host string) bool { return !slices.Contains(now.Sites, host) }) {
		reasons = append(reasons, session.RegainMoreSites)
	}
	return reasons
}

func (c *Importer) appKeysRevivedByRestore(current *fsm.Machine) (all []session.RegainedAccess) {
	if len(c.source.Outline.Applications()) == 0 {
		return nil
	}
	for s := range c.source.Sessions() {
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
	_, ok := c.source.Outline.Application(s.User)
	return ok
}
