package cli

import (
	"fmt"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

func policyTable(items []session.Policy) *table {
	t := &table{
		header: []string{
			"policy",
			"idle timeout",
			"absolute lifetime",
			"inactivity timeout",
			"touch window",
			"address",
			"permanent",
		},
	}
	for _, p := range items {
		t.addRow(
			p.Name,
			formatDuration(p.IdleTimeout),
			formatDuration(p.AbsoluteLifetime),
			formatDuration(p.InactivityTimeout),
			formatTouchWindow(p),
			string(p.BindAddress),
			formatAllowed(p.PermanentAllowed),
		)
	}
	return t
}

// policyDetailsTable lists all fields of a policy, named as their flags.
func policyDetailsTable(p session.Policy) *table {
	t := &table{}
	t.addRow("policy", p.Name)
	for _, f := range policyfield.All() {
		t.addRow(policyFieldWords(f, " "), formatPolicyField(p, f))
	}
	return t
}

func formatPolicyField(p session.Policy, f policyfield.Field) string {
	switch value := f.Get(p).(type) {
	case time.Duration:
		if f.Kind == policyfield.AutoDuration {
			return formatTouchWindow(p)
		}
		return formatDuration(value)
	case int:
		return formatLimit(value)
	default:
		return fmt.Sprint(value)
	}
}

func formatTouchWindow(p session.Policy) string {
	if w := p.EffectiveTouchWindow(); w > 0 {
		return formatDuration(w)
	}
	return "every touch"
}

func formatAllowed(allowed bool) string {
	if allowed {
		return "allowed"
	}
	return "no"
}

func formatLimit(n int) string {
	if n == 0 {
		return "any"
	}
	return strconv.Itoa(n)
}

func limitsTable(l session.ClusterLimits) *table {
	t := &table{header: []string{"max sessions", "on limit", "max user memory"}}
	userMemory := "1/1024 of the budget"
	if l.MaxUserBytes != 0 {
		userMemory = humanize.IBytes(uint64(l.MaxUserBytes))
	}
	t.addRow(formatLimit(l.MaxSessions), string(l.OnLimit), userMemory)
	return t
}
