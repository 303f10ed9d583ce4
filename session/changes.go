package session

import "slices"

// ApplyTo returns p with the change applied.
func (ch PolicyChange) ApplyTo(p Policy) Policy {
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
	p.PolicyLimits = ch.LimitsChange.ApplyTo(p.PolicyLimits)
	return p
}

// NormalizePolicyNames validates the policies that a user may log in under. An empty list allows the policies that are
// open to all users: see IsPolicyOpenToAll.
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
func (p PageRequest) Size() (int, error) {
	switch {
	case p.Limit == 0:
		return DefaultPageSize, nil
	case p.Limit < 0 || p.Limit > MaxPageSize:
		return 0, Invalid("limit", "must be between 1 and %d", MaxPageSize)
	}
	return p.Limit, nil
}
