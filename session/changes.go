package session

import "slices"

// ApplyTo returns p with the change applied.
func (ch PolicyChange) ApplyTo(p Policy) Policy {
	set(&p.IdleTimeout, ch.IdleTimeout)
	set(&p.AbsoluteLifetime, ch.AbsoluteLifetime)
	set(&p.TouchWindow, ch.TouchWindow)
	set(&p.Attributes, ch.Attributes)
	set(&p.AttributesWrite, ch.AttributesWrite)
	set(&p.InactivityTimeout, ch.InactivityTimeout)
	set(&p.NoTickle, ch.NoTickle)
	set(&p.BindAddress, ch.BindAddress)
	set(&p.PermanentAllowed, ch.PermanentAllowed)
	set(&p.LongerIdleAllowed, ch.LongerIdleAllowed)
	set(&p.RotateGrace, ch.RotateGrace)
	set(&p.KeyFormat, ch.KeyFormat)
	set(&p.DeviceBound, ch.DeviceBound)
	p.PolicyLimits = ch.LimitsChange.ApplyTo(p.PolicyLimits)
	return p
}

// NormalizePolicyNames validates the policies that a user may log in under. An empty list means the open policies: see
// IsOpenPolicy.
func NormalizePolicyNames(names []string) ([]string, error) {
	if len(names) > MaxPoliciesPerUser {
		return nil, TooLarge("policies", "a user has at most %d policies", MaxPoliciesPerUser)
	}
	for i, name := range names {
		if err := ValidatePolicyName(name); err != nil {
			return nil, err
		}
		if slices.Contains(names[:i], name) {
			return nil, Invalid("policies", "%q is named twice", name)
		}
	}
	return names, nil
}

// Size returns the maximum number of items on the page, or CodeInvalid if Limit is out of range.
func (p Page) Size() (int, error) {
	switch {
	case p.Limit == 0:
		return DefaultPageSize, nil
	case p.Limit < 0 || p.Limit > MaxPageSize:
		return 0, Invalid("limit", "must be between 1 and %d", MaxPageSize)
	}
	return p.Limit, nil
}
