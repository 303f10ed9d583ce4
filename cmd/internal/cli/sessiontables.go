package cli

import (
	"net/netip"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

func sessionTable(items []session.Session) *table {
	t := &table{header: []string{
		"id", "user", "number", "policy", "created", "last used", "expires", "client", "application", "label", "parent",
	}}
	for _, s := range items {
		t.add(
			s.ID.String(),
			s.User,
			strconv.FormatUint(s.Number, 10),
			s.Policy,
			formatTime(s.CreatedAt),
			formatTime(s.LastUsedAt),
			formatTime(s.ExpiresAt),
			addressOrNone(s.ClientAddress),
			s.Application,
			s.Label,
			idOrNone(s.Parent),
		)
	}
	return t
}

func addressOrNone(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}

func idOrNone(id session.ID) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}

func checkedTable(c session.Checked) *table {
	t := &table{}
	t.add("user", c.User)
	t.add("roles", roleList(c.Roles))
	t.add("session", c.ID.String())
	t.add("number", strconv.FormatUint(c.Number, 10))
	t.add("policy", c.Policy)
	t.add("created", formatTime(c.CreatedAt))
	t.add("last used", formatTime(c.LastUsedAt))
	t.add("auth time", authText(c.Session))
	t.add("expires", formatTime(c.ExpiresAt))
	t.add("idle timeout", idleText(c.Session))
	t.add("client", addressOrNone(c.ClientAddress))
	t.add("user agent", c.UserAgent)
	for _, row := range [][2]string{
		{"application", c.Application}, {"label", c.Label}, {"parent", idOrNone(c.Parent)},
	} {
		if row[1] != "" {
			t.add(row[0], row[1])
		}
	}
	t.add("attributes", attributesText(c.Attributes))
	if c.Rotate {
		t.footer = "rotate this session: it has a newer key, or the user's roles have changed"
	}
	return t
}

// idleText formats a session's idle timeout.
func idleText(s session.Session) string {
	if s.Permanent {
		return "permanent"
	}
	return formatDuration(s.IdleTimeout)
}

// authText formats when and how the session's user authenticated.
func authText(s session.Session) string {
	if len(s.Methods) == 0 {
		return formatTime(s.AuthTime)
	}
	return formatTime(s.AuthTime) + " by " + join(s.Methods, ", ")
}

func attributesText(a session.Attributes) string {
	if len(a) == 0 {
		return ""
	}
	var out strings.Builder
	if err := writeCompactJSON(&out, a); err != nil {
		return "(unreadable)"
	}
	return out.String()
}
