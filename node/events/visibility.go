package events

import (
	"net/netip"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/session"
)

// requireEventAccess admits the callers that may read everything, and services.
func requireEventAccess(p *access.Principal) error {
	if p.Has(contract.ScopeRead) {
		return nil
	}
	return p.Require(contract.ScopeActForUsers)
}

// viewer is what decides which events a subscriber receives.
type viewer struct {
	user     string
	readsAll bool // it has contract.ScopeRead
	// mayActUnder reports whether a service may check the sessions of a policy.
	mayActUnder func(policy string) bool
}

func (s *subscriber) viewer() viewer {
	return viewer{
		user:        s.caller.Session().User,
		readsAll:    s.caller.Has(contract.ScopeRead),
		mayActUnder: func(policy string) bool { return s.hub.fsm.MayActUnderPolicy(s.caller.KeyHash(), policy) },
	}
}

// filter returns the part of an event that v may see. A service sees only the sessions that it may check.
func (v viewer) filter(e session.Event) (session.Event, bool) {
	if e.Application == "" && username.IsAnonymousOwner(e.User) {
		e.User = ""
	}
	if v.readsAll {
		return e, true
	}
	if e.Policy != "" && !v.mayActUnder(e.Policy) {
		return e, false
	}
	application := e.Application
	if application == "" && username.IsAppUser(e.User) { // the event concerns all sessions of an application user
		application, _, _ = strings.Cut(e.User, username.RealmSeparator)
	}
	if application != "" && application != v.user {
		return e, false
	}
	e.ClientAddress, e.UserAgent = netip.Addr{}, ""
	return e, true
}
