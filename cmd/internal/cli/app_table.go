package cli

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/hydrastore/hydrastore/session"
)

func appTable(items []session.Application) *table {
	t := &table{header: []string{"name", "policy", "sessions", "plain keys", "memory", "incidents", "created"}}
	for _, a := range items {
		var incidents int64
		for _, in := range a.Usage.Incidents {
			incidents += in.Count
		}
		t.addRow(a.Name, a.Policy, strconv.Itoa(a.Sessions), strconv.Itoa(a.Usage.PlainKeys),
			formatMemoryUsage(a.Usage.MemoryBytes, a.Usage.QuotaBytes), strconv.FormatInt(incidents, 10),
			formatTime(a.CreatedAt))
	}
	return t
}

func appDetailsTable(a session.Application) *table {
	maxMemory := "an equal share"
	if a.MaxMemoryBytes > 0 {
		maxMemory = humanize.IBytes(uint64(a.MaxMemoryBytes))
	}
	t := &table{}
	t.addRow("name", a.Name)
	t.addRow("created", formatTime(a.CreatedAt))
	t.addRow("policy", a.Policy)
	t.addRow("framework", formatWebFrameworkName(a))
	t.addRow("session patterns", strings.Join(a.SessionPatterns, " "))
	t.addRow("user field", a.UserField)
	t.addRow("realm", a.Realm)
	t.addRow("scripts", strconv.FormatBool(!a.ScriptsDisabled))
	t.addRow("max memory", maxMemory)
	t.addRow("eviction", string(a.Eviction))
	t.addRow("memory", formatMemoryUsage(a.Usage.MemoryBytes, a.Usage.QuotaBytes))
	t.addRow("sessions", fmt.Sprintf("%d (%d with a user, %d unreadable, %d without a TTL)",
		a.Sessions, a.Usage.UserSessions, a.Usage.UnreadableSessions, a.Usage.SessionsWithoutTTL))
	t.addRow("plain keys", fmt.Sprintf("%d (%s)",
		a.Usage.PlainKeys, formatMemoryUsage(a.Usage.PlainKeyBytes, a.Usage.PlainKeyQuotaBytes)))
	if len(a.Usage.Incidents) == 0 {
		t.addRow("incidents", "none")
	}
	for _, in := range a.Usage.Incidents {
		t.addRow("incident", fmt.Sprintf("%s %s (%s, last %s)",
			in.Kind, in.Detail, pluralize(int(in.Count), "time"), formatTime(in.LastAt)))
	}
	for _, warning := range a.Warnings {
		t.addRow("warning", warning)
	}
	for _, note := range a.Notes {
		t.addRow("note", note)
	}
	return t
}

func formatWebFrameworkName(a session.Application) string {
	if a.Profile != "" {
		return "custom profile (-o json shows it)"
	}
	return cmp.Or(a.Framework, "not detected yet")
}

// formatMemoryUsage formats used bytes and their limit; 0 = no limit.
func formatMemoryUsage(used, limit int64) string {
	if limit == 0 {
		return humanize.IBytes(uint64(used))
	}
	return humanize.IBytes(uint64(used)) + " of " + humanize.IBytes(uint64(limit))
}
