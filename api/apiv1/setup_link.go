package apiv1

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// FromSetupSteps returns the model of a request for a setup link.
func FromSetupSteps(s session.SetupSteps) SetupSteps { return SetupSteps(s) }

// ToDomain is the inverse of FromSetupSteps.
func (m SetupSteps) ToDomain() session.SetupSteps { return session.SetupSteps(m) }

// FromSetupLink returns the model of a setup link.
func FromSetupLink(l session.SetupLink) SetupLink {
	return SetupLink{
		User: l.User, URL: l.URL, Password: l.Password, SecondFactor: l.SecondFactor, ExpiresAt: Timestamp(l.ExpiresAt),
	}
}

// ToDomain is the inverse of FromSetupLink.
func (m SetupLink) ToDomain(meta session.ResponseMeta) session.SetupLink {
	return session.SetupLink{
		User: m.User, URL: m.URL, SetupSteps: session.SetupSteps{Password: m.Password, SecondFactor: m.SecondFactor},
		ExpiresAt: time.Time(m.ExpiresAt), ResponseMeta: meta,
	}
}
