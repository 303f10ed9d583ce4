package fsm

import (
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// PatchPolicyCommand returns the command that changes the fields that ch names, without a caller or an expected
// version.
func PatchPolicyCommand(name string, ch session.PolicyChange) *fsmpb.PutPolicy {
	put := &fsmpb.PutPolicy{
		Name: name, Mode: fsmpb.PutPolicy_MODE_MERGE,
		IdleMs: optionalDurationToProto(ch.IdleTimeout), AbsoluteMs: optionalDurationToProto(ch.AbsoluteLifetime),
		TouchWindowMs: optionalDurationToProto(ch.TouchWindow), InactivityMs: optionalDurationToProto(ch.InactivityTimeout),
		RotateGraceMs: optionalDurationToProto(ch.RotateGrace), AttributesWrite: attributesWriters.encode(ch.AttributesWrite),
		BindAddress: addressBindings.encode(ch.BindAddress), DeviceBound: deviceBindings.encode(ch.DeviceBound),
		KeyFormat: keyFormats.encode(ch.KeyFormat), OnLimit: onLimits.encode(ch.OnLimit),
		NoTickle: ch.NoTickle, PermanentAllowed: ch.PermanentAllowed, LongerIdleAllowed: ch.LongerIdleAllowed,
		SecondFactorRequired: ch.SecondFactorRequired, TrustedLoginsExempt: ch.TrustedLoginsExempt,
		MaxSessionsPerUser: optionalIntToProto(ch.MaxSessionsPerUser), MaxSessionsPerAddress: optionalIntToProto(
			ch.MaxSessionsPerAddress),
		MaxSessions: optionalIntToProto(ch.MaxSessions), SingleSession: ch.SingleSession,
		PermanentCounted: ch.PermanentCounted,
	}
	if ch.TouchWindow != nil && *ch.TouchWindow == session.TouchWindowAuto {
		*put.TouchWindowMs = -1
	}
	if ch.Attributes != nil {
		put.AttributesLocal = new(*ch.Attributes == session.AttributesLocal)
	}
	return put
}

// ReplacePolicyCommand returns the command that creates or replaces a policy, without a caller or an expected version.
func ReplacePolicyCommand(p session.Policy) *fsmpb.PutPolicy {
	put := PatchPolicyCommand(p.Name, contract.PolicyAsChange(p))
	put.Mode = fsmpb.PutPolicy_MODE_PUT
	return put
}

func optionalDurationToProto(d *time.Duration) *int64 {
	if d == nil {
		return nil
	}
	return new(d.Milliseconds())
}

func optionalIntToProto(n *int) *uint32 {
	if n == nil {
		return nil
	}
	return new(uint32(*n))
}

// parsePolicy applies the command's fields to base.
func parsePolicy(c *fsmpb.PutPolicy, base session.Policy) (p session.Policy, err *session.Error) {
	merge := c.Mode == fsmpb.PutPolicy_MODE_MERGE
	switch {
	case c.Mode < fsmpb.PutPolicy_MODE_CREATE || c.Mode > fsmpb.PutPolicy_MODE_MERGE:
		return p, session.Invalid("mode", "is unknown")
	case !merge && !hasRequiredPolicyFields(c):
		return p, session.Invalid("policy", "lacks a timeout, the touch window, the grace period or attributes_write")
	}
	p = base
	p.Name = c.Name
	for _, timer := range []struct {
		name   string
		ms     *int64
		lowest int64
		to     *time.Duration
		auto   time.Duration
	}{
		{"idle_timeout_s", c.IdleMs, 0, &p.IdleTimeout, 0},
		{"absolute_lifetime_s", c.AbsoluteMs, 0, &p.AbsoluteLifetime, 0},
		{"touch_window_s", c.TouchWindowMs, -1, &p.TouchWindow, session.TouchWindowAuto},
		{"inactivity_timeout_s", c.InactivityMs, 0, &p.InactivityTimeout, 0},
		{"rotate_grace_s", c.RotateGraceMs, 0, &p.RotateGrace, 0},
	} {
		if timer.ms == nil {
			continue
		}
		if *timer.ms < timer.lowest || *timer.ms > contract.MaxTimeout.Milliseconds() {
			return p, session.Invalid(timer.name, "is negative or exceeds %v", contract.MaxTimeout)
		}
		*timer.to = time.Duration(*timer.ms) * time.Millisecond
		if *timer.ms < 0 {
			*timer.to = timer.auto
		}
	}
	switch {
	case !attributesWriters.decodeInto(&p.AttributesWrite, c.AttributesWrite):
		return p, session.Invalid("attributes_write", "is unknown")
	case !addressBindings.decodeInto(&p.BindAddress, c.BindAddress):
		return p, session.Invalid("bind_address", "is unknown")
	case !deviceBindings.decodeInto(&p.DeviceBound, c.DeviceBound):
		return p, session.Invalid("device_bound", "is unknown")
	}
	keyFormats.decodeInto(&p.KeyFormat, c.KeyFormat) // Validate rejects unknown values of these two
	onLimits.decodeInto(&p.OnLimit, c.OnLimit)
	if c.AttributesLocal != nil || p.Attributes == "" {
		p.Attributes = attributesLocation(c.GetAttributesLocal())
	}
	setBoolIfPresent(&p.NoTickle, c.NoTickle)
	setBoolIfPresent(&p.PermanentAllowed, c.PermanentAllowed)
	setBoolIfPresent(&p.LongerIdleAllowed, c.LongerIdleAllowed)
	setBoolIfPresent(&p.SecondFactorRequired, c.SecondFactorRequired)
	setBoolIfPresent(&p.TrustedLoginsExempt, c.TrustedLoginsExempt)
	setBoolIfPresent(&p.SingleSession, c.SingleSession)
	setBoolIfPresent(&p.PermanentCounted, c.PermanentCounted)
	setIntIfPresent(&p.MaxSessionsPerUser, c.MaxSessionsPerUser)
	setIntIfPresent(&p.MaxSessionsPerAddress, c.MaxSessionsPerAddress)
	setIntIfPresent(&p.MaxSessions, c.MaxSessions)
	return p, invalidField("policy", contract.ValidatePolicy(p))
}

// hasRequiredPolicyFields reports whether c has the fields that have no default.
func hasRequiredPolicyFields(c *fsmpb.PutPolicy) bool {
	hasTimers := c.IdleMs != nil && c.AbsoluteMs != nil && c.TouchWindowMs != nil && c.RotateGraceMs != nil
	return hasTimers && c.AttributesWrite != 0
}

func setBoolIfPresent(to, from *bool) {
	if from != nil {
		*to = *from
	}
}

func setIntIfPresent(to *int, from *uint32) {
	if from != nil {
		*to = int(*from)
	}
}

// decodePolicies validates the policies of an import or a snapshot.
func (s *state) decodePolicies(c *fsmpb.BeginImport) (policies []*policy, err *session.Error) {
	if len(c.Policies) > contract.MaxPolicies {
		return nil, reject.ClusterLimit("policies")
	}
	names := map[string]bool{}
	for _, m := range c.Policies {
		put := m.GetPolicy()
		switch {
		case put.GetMode() != fsmpb.PutPolicy_MODE_PUT || put.Caller != nil || put.ExpectedVersion != nil:
			return nil, session.Invalid("policies", "a policy has a caller, an expected version or a mode other than put")
		case m.Version > c.Version:
			return nil, session.Invalid("policies", "policy %q has a version above the cluster's", put.Name)
		case names[put.Name]:
			return nil, session.Invalid("policies", "policy %q occurs twice", put.Name)
		}
		p, err := parsePolicy(put, session.Policy{Version: m.Version})
		if err != nil {
			return nil, err
		}
		policies = append(policies, newPolicy(p, &s.sessions))
		names[p.Name] = true
	}
	if !names[session.DefaultPolicyName] {
		return nil, session.Invalid("policies", "the default policy is missing")
	}
	return policies, nil
}
