package sessions

import (
	"encoding/json"
	"maps"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// rememberAttribute is the reserved attribute that is true in a session whose cookie outlives the browser.
const rememberAttribute = "remember"

// applyRememberMe carries out session.Login.Remember. It returns the login's reserved attributes.
func (s *LoginService) applyRememberMe(
	c contract.Call, l session.Login, create *fsmpb.CreateSession,
) session.Attributes {
	reserved := session.Attributes{}
	maps.Copy(reserved, l.Reserved)
	if l.Remember <= 0 {
		if replaced, _ := s.keys.Session(c.Key); isRemembered(replaced) { // a login inherits reserved attributes
			reserved[rememberAttribute] = json.RawMessage("false")
		}
		return reserved
	}
	reserved[rememberAttribute] = json.RawMessage("true")
	p, _ := s.fsm.Policy(s.fsm.LoginPolicySettings(create.User, create.Policy).Policy)
	if p.LongerIdleAllowed && p.IdleTimeout != 0 && l.Remember > p.IdleTimeout {
		create.IdleMs = new(l.Remember.Milliseconds())
	}
	return reserved
}

func isRemembered(r fsm.SessionRecord) bool {
	return string(reservedAttributes(r.Attributes)[rememberAttribute]) == "true"
}

// rememberedCookieLifetime returns the rest of a remembered session's absolute lifetime, and 0 for any other session.
func rememberedCookieLifetime(r fsm.SessionRecord, nowMS int64) time.Duration {
	switch {
	case !isRemembered(r):
		return 0
	case r.AbsoluteExpiryMS == 0:
		return contract.MaxCookieLifetime
	}
	return min(core.Milliseconds(r.AbsoluteExpiryMS-nowMS), contract.MaxCookieLifetime)
}
