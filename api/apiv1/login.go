package apiv1

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// FromLogin returns the request body of a login. The idempotency key travels in a header.
func FromLogin(l session.Login) LoginRequest {
	m := LoginRequest{
		User: l.User, Password: FromReauthCredentials(session.ReauthCredentials{
			Password: l.Password, Trusted: l.Trusted,
		}).Password, Code: l.SecondFactor.Code,
		Anonymous: l.Anonymous, Policy: l.Policy, Permanent: l.Permanent, IdleTimeoutS: (*Seconds)(l.IdleTimeout),
		RevokeSessionID: l.Revokes, Attributes: l.Attributes, SealedAttributes: l.Sealed,
		ClientIP: l.ClientAddress, UserAgent: l.UserAgent, Label: l.Label, Site: l.Site,
	}
	if i := l.Identity; i != nil {
		m.Identity = new(Identity(IdentityLogoutFor(*i)))
	}
	return m
}

// ToDomain is the inverse of FromLogin. A request without a password is a trusted login.
func (m LoginRequest) ToDomain() session.Login {
	l := session.Login{
		User: m.User, Password: valueOr(m.Password, ""), Trusted: m.Password == nil,
		SecondFactor: session.SecondFactorProof{Code: m.Code},
		Anonymous:    m.Anonymous, Policy: m.Policy, Permanent: m.Permanent, IdleTimeout: (*time.Duration)(m.IdleTimeoutS),
		Revokes: m.RevokeSessionID, Attributes: m.Attributes, Sealed: m.SealedAttributes,
		ClientAddress: m.ClientIP, UserAgent: m.UserAgent, Label: m.Label, Site: m.Site,
	}
	if m.Identity != nil {
		l.Identity = new(IdentityLogout(*m.Identity).ToDomain())
	}
	return l
}

// FromReauthCredentials returns the request body of a reauthentication.
func FromReauthCredentials(p session.ReauthCredentials) Credentials {
	if p.Trusted {
		return Credentials{}
	}
	return Credentials{Password: &p.Password, Code: p.SecondFactor.Code}
}

// ToDomain is the inverse of FromReauthCredentials.
func (m Credentials) ToDomain() session.ReauthCredentials {
	return session.ReauthCredentials{
		Password: valueOr(m.Password, ""), Trusted: m.Password == nil, SecondFactor: session.SecondFactorProof{Code: m.Code},
	}
}

// FromDelegationRequest returns the request body that creates a delegated session.
func FromDelegationRequest(d session.DelegationRequest) Delegation {
	return Delegation{Label: d.Label, IdleTimeoutS: (*Seconds)(d.IdleTimeout), UserAgent: d.UserAgent, Roles: d.Roles}
}

// ToDomain is the inverse of FromDelegationRequest.
func (m Delegation) ToDomain() session.DelegationRequest {
	return session.DelegationRequest{
		Label: m.Label, IdleTimeout: (*time.Duration)(m.IdleTimeoutS), UserAgent: m.UserAgent, Roles: m.Roles,
	}
}

// IdentityLogoutFor returns the request body that revokes the sessions of a user or login at an OpenID Connect
// provider.
func IdentityLogoutFor(i session.ProviderIdentity) IdentityLogout {
	return IdentityLogout{Issuer: i.Issuer, Subject: i.Subject, SID: i.SID}
}

// ToDomain is the inverse of IdentityLogoutFor.
func (m IdentityLogout) ToDomain() session.ProviderIdentity {
	return session.ProviderIdentity{Issuer: m.Issuer, Subject: m.Subject, SID: m.SID}
}
