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
		t.add(a.Name, a.Policy, strconv.Itoa(a.Sessions), strconv.Itoa(a.Usage.PlainKeys),
			memoryText(a.Usage.MemoryBytes, a.Usage.QuotaBytes), strconv.FormatInt(incidents, 10), formatTime(a.CreatedAt))
	}
	return t
}

func appDetails(a session.Application) *table {
	maxMemory := "an equal share"
	if a.MaxMemoryBytes > 0 {
		maxMemory = humanize.IBytes(uint64(a.MaxMemoryBytes))
	}
	t := &table{}
	t.add("name", a.Name)
	t.add("created", formatTime(a.CreatedAt))
	t.add("policy", a.Policy)
	t.add("framework", frameworkText(a))
	t.add("session patterns", strings.Join(a.SessionPatterns, " "))
	t.add("user field", a.UserField)
	t.add("realm", a.Realm)
	t.add("scripts", strconv.FormatBool(!a.ScriptsDisabled))
	t.add("max memory", maxMemory)
	t.add("eviction", string(a.Eviction))
	t.add("memory", memoryText(a.Usage.MemoryBytes, a.Usage.QuotaBytes))
	t.add("sessions", fmt.Sprintf("%d (%d with a user, %d unreadable)",
		a.Sessions, a.Usage.UserSessions, a.Usage.UnreadableSessions))
	t.add("plain keys", strconv.Itoa(a.Usage.PlainKeys))
	if len(a.Usage.Incidents) == 0 {
		t.add("incidents", "none")
	}
	for _, in := range a.Usage.Incidents {
		t.add("incident", fmt.Sprintf("%s %s (%s, last %s)",
			in.Kind, in.Detail, plural(int(in.Count), "time"), formatTime(in.LastAt)))
	}
	for _, warning := range a.Warnings {
		t.add("warning", warning)
	}
	return t
}

func frameworkText(a session.Application) string {
	if a.Profile != "" {
		return "custom profile (-o json shows it)"
	}
	return cmp.Or(a.Framework, "not detected yet")
}

// memoryText formats used bytes and their limit; 0 = no limit.
func memoryText(used, limit int64) string {
	if limit == 0 {
		return humanize.IBytes(uint64(used))
	}
	return humanize.IBytes(uint64(used)) + " of " + humanize.IBytes(uint64(limit))
}
