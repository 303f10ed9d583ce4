package apiv1

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// FromPolicy returns the model of a policy.
func FromPolicy(p session.Policy) Policy {
	return Policy{
		Name: p.Name, Version: p.Version,
		IdleTimeoutS: Seconds(p.IdleTimeout), AbsoluteLifetimeS: Seconds(p.AbsoluteLifetime),
		InactivityTimeoutS: Seconds(p.InactivityTimeout), RotateGraceS: Seconds(p.RotateGrace), NoTickle: p.NoTickle,
		TouchWindowS: fromTouchWindow(p.TouchWindow), EffectiveTouchWindowS: Seconds(p.EffectiveTouchWindow()),
		Attributes: p.Attributes, AttributesWrite: p.AttributesWrite, BindAddress: p.BindAddress, KeyFormat: p.KeyFormat,
		AllowPermanent: p.PermanentAllowed, AllowLongerIdle: p.LongerIdleAllowed, DeviceBound: p.DeviceBound,
		RequireSecondFactor: p.SecondFactorRequired, ExemptTrustedLogins: p.TrustedLoginsExempt,
		MaxSessionsPerUser: p.MaxSessionsPerUser, MaxSessionsPerAddress: p.MaxSessionsPerAddress, MaxSessions: p.MaxSessions,
		OnLimit: p.OnLimit, SingleSession: p.SingleSession, CountPermanent: p.PermanentCounted,
	}
}

// ToDomain is the inverse of FromPolicy.
func (m Policy) ToDomain(meta session.ResponseMeta) session.PolicyResult {
	return session.PolicyResult{Policy: m.toDomain(), ResponseMeta: meta}
}

func (m Policy) toDomain() session.Policy {
	return session.Policy{
		Name: m.Name, Version: m.Version, TouchWindow: toTouchWindow(m.TouchWindowS), NoTickle: m.NoTickle,
		IdleTimeout: time.Duration(m.IdleTimeoutS), AbsoluteLifetime: time.Duration(m.AbsoluteLifetimeS),
		InactivityTimeout: time.Duration(m.InactivityTimeoutS), RotateGrace: time.Duration(m.RotateGraceS),
		Attributes: m.Attributes, AttributesWrite: m.AttributesWrite, BindAddress: m.BindAddress, KeyFormat: m.KeyFormat,
		PermanentAllowed: m.AllowPermanent, LongerIdleAllowed: m.AllowLongerIdle, DeviceBound: m.DeviceBound,
		SecondFactorRequired: m.RequireSecondFactor, TrustedLoginsExempt: m.ExemptTrustedLogins,
		PolicyLimits: session.PolicyLimits{
			MaxSessionsPerUser: m.MaxSessionsPerUser, MaxSessionsPerAddress: m.MaxSessionsPerAddress, MaxSessions: m.MaxSessions,
			OnLimit: m.OnLimit, SingleSession: m.SingleSession, PermanentCounted: m.CountPermanent,
		},
	}
}

func fromTouchWindow(d time.Duration) Seconds {
	if d == session.TouchWindowAuto {
		return minusOne
	}
	return Seconds(d)
}

func toTouchWindow(s Seconds) time.Duration {
	if s == minusOne {
		return session.TouchWindowAuto
	}
	return time.Duration(s)
}

// FromPolicies returns the model of all policies.
func FromPolicies(all []session.Policy) PolicyPage {
	return PolicyPage{Items: mapSlice(all, FromPolicy)}
}

// ToDomain is the inverse of FromPolicies.
func (m PolicyPage) ToDomain(meta session.ResponseMeta) session.PolicyList {
	return session.PolicyList{Items: mapSlice(m.Items, Policy.toDomain), ResponseMeta: meta}
}

// FromPolicyChange returns the request body that sets or patches a policy. IfMatch travels in a header.
func FromPolicyChange(c session.PolicyChange) PolicySettings {
	m := PolicySettings{
		IdleTimeoutS: (*Seconds)(c.IdleTimeout), AbsoluteLifetimeS: (*Seconds)(c.AbsoluteLifetime),
		InactivityTimeoutS: (*Seconds)(c.InactivityTimeout), RotateGraceS: (*Seconds)(c.RotateGrace), NoTickle: c.NoTickle,
		Attributes: c.Attributes, AttributesWrite: c.AttributesWrite, BindAddress: c.BindAddress, KeyFormat: c.KeyFormat,
		AllowPermanent: c.PermanentAllowed, AllowLongerIdle: c.LongerIdleAllowed, DeviceBound: c.DeviceBound,
		RequireSecondFactor: c.SecondFactorRequired, ExemptTrustedLogins: c.TrustedLoginsExempt,
		MaxSessionsPerUser: c.MaxSessionsPerUser, MaxSessionsPerAddress: c.MaxSessionsPerAddress, MaxSessions: c.MaxSessions,
		OnLimit: c.OnLimit, SingleSession: c.SingleSession, CountPermanent: c.PermanentCounted,
	}
	if c.TouchWindow != nil {
		m.TouchWindowS = new(fromTouchWindow(*c.TouchWindow))
	}
	return m
}

// ToDomain is the inverse of FromPolicyChange.
func (m PolicySettings) ToDomain() session.PolicyChange {
	c := session.PolicyChange{
		IdleTimeout: (*time.Duration)(m.IdleTimeoutS), AbsoluteLifetime: (*time.Duration)(m.AbsoluteLifetimeS),
		InactivityTimeout: (*time.Duration)(m.InactivityTimeoutS), RotateGrace: (*time.Duration)(m.RotateGraceS),
		Attributes: m.Attributes, AttributesWrite: m.AttributesWrite, BindAddress: m.BindAddress, KeyFormat: m.KeyFormat,
		PermanentAllowed: m.AllowPermanent, LongerIdleAllowed: m.AllowLongerIdle, DeviceBound: m.DeviceBound,
		SecondFactorRequired: m.RequireSecondFactor, TrustedLoginsExempt: m.ExemptTrustedLogins,
		NoTickle: m.NoTickle,
		LimitsChange: session.LimitsChange{
			MaxSessionsPerUser: m.MaxSessionsPerUser, MaxSessionsPerAddress: m.MaxSessionsPerAddress, MaxSessions: m.MaxSessions,
			OnLimit: m.OnLimit, SingleSession: m.SingleSession, PermanentCounted: m.CountPermanent,
		},
	}
	if m.TouchWindowS != nil {
		c.TouchWindow = new(toTouchWindow(*m.TouchWindowS))
	}
	return c
}

// FromPolicyPreview returns the model of a dry run of a policy change.
func FromPolicyPreview(p session.PolicyPreview) PolicyPreview {
	return PolicyPreview{
		Policy: FromPolicy(p.Policy.Policy), Sessions: p.Sessions, ExpireNow: p.EndNow, ExpireSooner: p.EndSooner,
	}
}

// ToDomain is the inverse of FromPolicyPreview.
func (m PolicyPreview) ToDomain(meta session.ResponseMeta) session.PolicyPreview {
	return session.PolicyPreview{
		Policy: m.Policy.ToDomain(meta), Sessions: m.Sessions, EndNow: m.ExpireNow, EndSooner: m.ExpireSooner,
	}
}

// FromLimits returns the model of the cluster-wide limits.
func FromLimits(l session.ClusterLimits) Limits { return Limits(l) }

// ToDomain is the inverse of FromLimits.
func (m Limits) ToDomain(meta session.ResponseMeta) session.ClusterLimitsResult {
	return session.ClusterLimitsResult{ClusterLimits: session.ClusterLimits(m), ResponseMeta: meta}
}

// FromLimitsChange returns the merge patch of the cluster-wide limits. IfMatch travels in a header.
func FromLimitsChange(c session.ClusterLimitsChange) LimitsChange {
	return LimitsChange{MaxSessions: c.MaxSessions, OnLimit: c.OnLimit}
}

// ToDomain is the inverse of FromLimitsChange.
func (m LimitsChange) ToDomain() session.ClusterLimitsChange {
	return session.ClusterLimitsChange{MaxSessions: m.MaxSessions, OnLimit: m.OnLimit}
}
