package contract

import "github.com/hydrastore/hydrastore/session"

// MaxDelegatedSessions bounds the delegated sessions of one parent session.
const MaxDelegatedSessions = 64

// NormalizeDelegation validates d and returns it in canonical form.
func NormalizeDelegation(d session.DelegationRequest) (session.DelegationRequest, error) {
	if d.Label == "" {
		return d, session.Invalid("label", "is required: it identifies the program in the user's session list")
	}
	if err := ValidateLabel(d.Label); err != nil {
		return d, err
	}
	if d.IdleTimeout != nil {
		if err := ValidateSessionIdleTimeout(*d.IdleTimeout); err != nil {
			return d, err
		}
	}
	d.UserAgent = TruncateUserAgent(d.UserAgent)
	var err error
	if d.Roles != nil {
		d.Roles, err = NormalizeRoles(d.Roles)
	}
	return d, err
}
