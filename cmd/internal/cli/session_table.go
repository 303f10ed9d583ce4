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
		t.addRow(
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

func sessionDetailsTable(c session.CheckResult) *table {
	t := &table{}
	t.addRow("user", c.User)
	t.addRow("roles", formatRoles(c.Roles))
	t.addRow("session", c.ID.String())
	t.addRow("number", strconv.FormatUint(c.Number, 10))
	t.addRow("policy", c.Policy)
	t.addRow("created", formatTime(c.CreatedAt))
	t.addRow("last used", formatTime(c.LastUsedAt))
	t.addRow("auth time", formatAuthTimeAndMethods(c.Session))
	t.addRow("expires", formatTime(c.ExpiresAt))
	t.addRow("idle timeout", formatIdleTimeout(c.Session))
	t.addRow("client", addressOrNone(c.ClientAddress))
	t.addRow("user agent", c.UserAgent)
	for _, row := range [][2]string{
		{"application", c.Application}, {"label", c.Label}, {"parent", idOrNone(c.Parent)},
	} {
		if row[1] != "" {
			t.addRow(row[0], row[1])
		}
	}
	t.addRow("attributes", formatAttributes(c.Attributes))
	if c.Rotate {
		t.footer = "rotate this session: it has a newer key, or the user's roles have changed"
	}
	return t
}

// formatIdleTimeout formats a session's idle timeout.
func formatIdleTimeout(s session.Session) string {
	if s.Permanent {
		return "permanent"
	}
	return formatDuration(s.IdleTimeout)
}

// formatAuthTimeAndMethods formats when and how the session's user authenticated.
func formatAuthTimeAndMethods(s session.Session) string {
	if len(s.Methods) == 0 {
		return formatTime(s.AuthTime)
	}
	text := formatTime(s.AuthTime) + " by " + join(s.Methods, ", ")
	if s.SecondFactor {
		text += ", with a second factor"
	}
	return text
}

func formatAttributes(a session.Attributes) string {
	if len(a) == 0 {
		return ""
	}
	var out strings.Builder
	if err := writeCompactJSON(&out, a); err != nil {
		return "(unreadable)"
	}
	return out.String()
}
