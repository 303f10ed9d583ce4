package cli

import (
	"strconv"

	"github.com/hydrastore/hydrastore/session"
)

func policyTable(items []session.Policy) *table {
	t := &table{
		head: []string{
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
			span(p.IdleTimeout),
			span(p.AbsoluteLifetime),
			span(p.InactivityTimeout),
			windowText(p),
			string(p.BindAddress),
			allowed(p.PermanentAllowed),
		)
	}
	return t
}

// policyDetails shows one policy whole.
func policyDetails(p session.Policy) *table {
	t := &table{}
	tickles := "keep a session alive"
	if p.NoTickle {
		tickles = "move no timer"
	}
	t.add("policy", p.Name)
	t.add("idle timeout", span(p.IdleTimeout))
	t.add("absolute lifetime", span(p.AbsoluteLifetime))
	t.add("inactivity timeout", span(p.InactivityTimeout))
	t.add("touches", tickles)
	t.add("touch window", windowText(p))
	t.add("bound to address", string(p.BindAddress))
	t.add("bound to device", string(p.DeviceBound))
	t.add("permanent sessions", allowed(p.PermanentAllowed))
	t.add("longer idle timeouts", allowed(p.LongerIdleAllowed))
	t.add("attributes", string(p.Attributes))
	t.add("attributes written by", string(p.AttributesWrite))
	t.add("keys", string(p.KeyFormat))
	t.add("rotated keys work", graceText(p))
	t.add("sessions per user", perUser(p))
	t.add("sessions per address", limit(p.MaxSessionsPerAddress))
	t.add("sessions in all", limit(p.MaxSessions))
	t.add("at a limit", string(p.OnLimit))
	return t
}

func graceText(p session.Policy) string {
	if p.RotateGrace > 0 {
		return span(p.RotateGrace)
	}
	return "not at all"
}

func windowText(p session.Policy) string {
	if w := p.EffectiveTouchWindow(); w > 0 {
		return span(w)
	}
	return "every use"
}

func allowed(yes bool) string {
	if yes {
		return "allowed"
	}
	return "no"
}

// perUser shows how many sessions of one user a policy allows.
func perUser(p session.Policy) string {
	if p.SingleSession {
		return "single"
	}
	return limit(p.MaxSessionsPerUser)
}

func limit(n int) string {
	if n == 0 {
		return "any"
	}
	return strconv.Itoa(n)
}

func limitsTable(l session.ClusterLimits) *table {
	t := &table{head: []string{"sessions in all", "at the limit"}}
	t.add(limit(l.MaxSessions), string(l.OnLimit))
	return t
}
