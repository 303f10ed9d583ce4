package cli

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

func userTable(items []session.User, nodes ...string) *table {
	t := &table{
		header: []string{"user", "roles", "policies", "state", "password", "sessions", "created", "groups", "email",
			"sites"},
		footer: nodeLocalSessionsNotice("these are the session counts", nodes...),
	}
	hasPins := slices.ContainsFunc(items, func(u session.User) bool { return u.Pin != session.Pin{} })
	if hasPins {
		t.header = append(t.header, "issuer", "subject")
	}
	for _, u := range items {
		state, password := "enabled", "none"
		if u.Disabled {
			state = "disabled"
		}
		if u.HasPassword {
			password = "set"
		}
		if u.MD5Login {
			password += ", md5"
		}
		row := []string{
			u.Name,
			formatRoles(u.Roles),
			strings.Join(u.Policies, ","),
			state,
			password,
			strconv.Itoa(u.Sessions),
			formatTime(u.CreatedAt),
			strings.Join(u.Groups, ","),
			u.Email,
			strings.Join(u.Sites, ","),
		}
		if hasPins {
			row = append(row, u.Pin.Issuer, u.Pin.Subject)
		}
		t.addRow(row...)
	}
	return t
}

func formatRoles(roles []session.Role) string { return join(roles, ",") }
