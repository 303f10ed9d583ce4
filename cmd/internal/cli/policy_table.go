package cli

import (
	"strconv"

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

// policyDetailsTable lists all fields of a policy.
func policyDetailsTable(p session.Policy) *table {
	t := &table{}
	tickles := "extend the session"
	if p.NoTickle {
		tickles = "do not extend the session"
	}
	t.addRow("policy", p.Name)
	t.addRow("idle timeout", formatDuration(p.IdleTimeout))
	t.addRow("absolute lifetime", formatDuration(p.AbsoluteLifetime))
	t.addRow("inactivity timeout", formatDuration(p.InactivityTimeout))
	t.addRow("touches", tickles)
	t.addRow("touch window", formatTouchWindow(p))
	t.addRow("bound to address", string(p.BindAddress))
	t.addRow("bound to device", string(p.DeviceBound))
	t.addRow("permanent sessions", formatAllowed(p.PermanentAllowed))
	t.addRow("longer idle timeouts", formatAllowed(p.LongerIdleAllowed))
	t.addRow("password alone", formatAllowed(!p.SecondFactorRequired))
	t.addRow("trusted logins", formatAllowed(!p.SecondFactorRequired || p.TrustedLoginsExempt))
	t.addRow("attributes", string(p.Attributes))
	t.addRow("attributes written by", string(p.AttributesWrite))
	t.addRow("keys", string(p.KeyFormat))
	t.addRow("rotation grace", formatKeyRotationGracePeriod(p))
	t.addRow("sessions per user", formatPerUserLimit(p))
	t.addRow("sessions per address", formatLimit(p.MaxSessionsPerAddress))
	t.addRow("max sessions", formatLimit(p.MaxSessions))
	t.addRow("on limit", string(p.OnLimit))
	return t
}

func formatKeyRotationGracePeriod(p session.Policy) string {
	if p.RotateGrace > 0 {
		return formatDuration(p.RotateGrace)
	}
	return "none"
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

// formatPerUserLimit formats a policy's per-user session limit.
func formatPerUserLimit(p session.Policy) string {
	if p.SingleSession {
		return "single"
	}
	return formatLimit(p.MaxSessionsPerUser)
}

func formatLimit(n int) string {
	if n == 0 {
		return "any"
	}
	return strconv.Itoa(n)
}

func limitsTable(l session.ClusterLimits) *table {
	t := &table{header: []string{"max sessions", "on limit"}}
	t.addRow(formatLimit(l.MaxSessions), string(l.OnLimit))
	return t
}
