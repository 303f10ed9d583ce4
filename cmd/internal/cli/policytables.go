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
		t.add(
			p.Name,
			formatDuration(p.IdleTimeout),
			formatDuration(p.AbsoluteLifetime),
			formatDuration(p.InactivityTimeout),
			windowText(p),
			string(p.BindAddress),
			allowedText(p.PermanentAllowed),
		)
	}
	return t
}

// policyDetails lists all fields of a policy.
func policyDetails(p session.Policy) *table {
	t := &table{}
	tickles := "extend the session"
	if p.NoTickle {
		tickles = "do not extend the session"
	}
	t.add("policy", p.Name)
	t.add("idle timeout", formatDuration(p.IdleTimeout))
	t.add("absolute lifetime", formatDuration(p.AbsoluteLifetime))
	t.add("inactivity timeout", formatDuration(p.InactivityTimeout))
	t.add("touches", tickles)
	t.add("touch window", windowText(p))
	t.add("bound to address", string(p.BindAddress))
	t.add("bound to device", string(p.DeviceBound))
	t.add("permanent sessions", allowedText(p.PermanentAllowed))
	t.add("longer idle timeouts", allowedText(p.LongerIdleAllowed))
	t.add("attributes", string(p.Attributes))
	t.add("attributes written by", string(p.AttributesWrite))
	t.add("keys", string(p.KeyFormat))
	t.add("rotation grace", graceText(p))
	t.add("sessions per user", perUser(p))
	t.add("sessions per address", limitText(p.MaxSessionsPerAddress))
	t.add("max sessions", limitText(p.MaxSessions))
	t.add("on limit", string(p.OnLimit))
	return t
}

func graceText(p session.Policy) string {
	if p.RotateGrace > 0 {
		return formatDuration(p.RotateGrace)
	}
	return "none"
}

func windowText(p session.Policy) string {
	if w := p.EffectiveTouchWindow(); w > 0 {
		return formatDuration(w)
	}
	return "every touch"
}

func allowedText(yes bool) string {
	if yes {
		return "allowed"
	}
	return "no"
}

// perUser formats a policy's per-user session limit.
func perUser(p session.Policy) string {
	if p.SingleSession {
		return "single"
	}
	return limitText(p.MaxSessionsPerUser)
}

func limitText(n int) string {
	if n == 0 {
		return "any"
	}
	return strconv.Itoa(n)
}

func limitsTable(l session.ClusterLimits) *table {
	t := &table{header: []string{"max sessions", "on limit"}}
	t.add(limitText(l.MaxSessions), string(l.OnLimit))
	return t
}
