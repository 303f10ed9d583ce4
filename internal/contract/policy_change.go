package contract

import "github.com/hydrastore/hydrastore/session"

// ApplyPolicyChange returns p with the change applied.
func ApplyPolicyChange(ch session.PolicyChange, p session.Policy) session.Policy {
	setIfPresent(&p.IdleTimeout, ch.IdleTimeout)
	setIfPresent(&p.AbsoluteLifetime, ch.AbsoluteLifetime)
	setIfPresent(&p.TouchWindow, ch.TouchWindow)
	setIfPresent(&p.Attributes, ch.Attributes)
	setIfPresent(&p.AttributesWrite, ch.AttributesWrite)
	setIfPresent(&p.InactivityTimeout, ch.InactivityTimeout)
	setIfPresent(&p.NoTickle, ch.NoTickle)
	setIfPresent(&p.BindAddress, ch.BindAddress)
	setIfPresent(&p.PermanentAllowed, ch.PermanentAllowed)
	setIfPresent(&p.LongerIdleAllowed, ch.LongerIdleAllowed)
	setIfPresent(&p.RotateGrace, ch.RotateGrace)
	setIfPresent(&p.KeyFormat, ch.KeyFormat)
	setIfPresent(&p.DeviceBound, ch.DeviceBound)
	setIfPresent(&p.SecondFactorRequired, ch.SecondFactorRequired)
	setIfPresent(&p.TrustedLoginsExempt, ch.TrustedLoginsExempt)
	p.PolicyLimits = applyLimitsChange(ch.LimitsChange, p.PolicyLimits)
	return p
}

// PolicyAsChange returns a PolicyChange that sets all of a policy's rules to those of p.
func PolicyAsChange(p session.Policy) session.PolicyChange {
	return session.PolicyChange{
		IdleTimeout: &p.IdleTimeout, AbsoluteLifetime: &p.AbsoluteLifetime, TouchWindow: &p.TouchWindow,
		Attributes: &p.Attributes, AttributesWrite: &p.AttributesWrite,
		InactivityTimeout: &p.InactivityTimeout, NoTickle: &p.NoTickle, BindAddress: &p.BindAddress,
		PermanentAllowed:     &p.PermanentAllowed,
		LongerIdleAllowed:    &p.LongerIdleAllowed,
		RotateGrace:          &p.RotateGrace,
		KeyFormat:            &p.KeyFormat,
		DeviceBound:          &p.DeviceBound,
		SecondFactorRequired: &p.SecondFactorRequired,
		TrustedLoginsExempt:  &p.TrustedLoginsExempt,
		LimitsChange:         limitsAsChange(p.PolicyLimits),
	}
}

func limitsAsChange(l session.PolicyLimits) session.LimitsChange {
	return session.LimitsChange{
		MaxSessionsPerUser: &l.MaxSessionsPerUser, MaxSessionsPerAddress: &l.MaxSessionsPerAddress,
		MaxSessions: &l.MaxSessions,
		OnLimit:     &l.OnLimit, SingleSession: &l.SingleSession, PermanentCounted: &l.PermanentCounted,
	}
}

// applyLimitsChange returns l with the change applied.
func applyLimitsChange(ch session.LimitsChange, l session.PolicyLimits) session.PolicyLimits {
	setIfPresent(&l.MaxSessionsPerUser, ch.MaxSessionsPerUser)
	setIfPresent(&l.MaxSessionsPerAddress, ch.MaxSessionsPerAddress)
	setIfPresent(&l.MaxSessions, ch.MaxSessions)
	setIfPresent(&l.OnLimit, ch.OnLimit)
	setIfPresent(&l.SingleSession, ch.SingleSession)
	setIfPresent(&l.PermanentCounted, ch.PermanentCounted)
	return l
}

func setIfPresent[T any](field *T, value *T) {
	if value != nil {
		*field = *value
	}
}

// SamePolicyRules reports whether p and q are equal apart from name and version.
func SamePolicyRules(p session.Policy, q session.Policy) bool {
	p.Name, p.Version = q.Name, q.Version
	return p == q
}
