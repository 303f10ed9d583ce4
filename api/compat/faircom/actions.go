package faircom

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/session"
)

// call is one request in progress.
type call struct {
	*handler
	ctx context.Context
	session.Call
	envelope *envelope
	issued   string    // token of a new session, returned in the response
	warnings []warning // returned if the request enables debug
}

// action executes a request and returns its result.
type action func(c *call) (any, error)

// actionCreate is the only action that ignores the token.
const actionCreate = "createSession"

// emptyResult is the result of actions that return no data.
type emptyResult struct{}

func actions() map[string]action {
	return map[string]action{
		actionCreate: createSession, "alterSession": alterSession, "deleteSession": deleteSession,
		"describeSessions": describeSessions, "listSessions": listSessions, "pingSession": pingSession,
	}
}

func actionNames() []string { return slices.Sorted(maps.Keys(actions())) }
func actionList() string    { return strings.Join(actionNames(), ", ") }

func createSession(c *call) (any, error) {
	var s settings
	login := session.Login{Policy: session.PresetFairCom}
	fields := s.fields()
	fields["username"] = func(v *jsonbody.Value) (err error) { login.User, err = v.Text(); return err }
	fields["password"] = func(v *jsonbody.Value) (err error) { login.Password, err = v.Text(); return err }
	if err := c.envelope.parseParams(fields, fieldNames(fields)); err != nil {
		return nil, err
	}
	switch {
	case login.User == "":
		return nil, session.Invalid("params.username", "is needed")
	case login.Password == "":
		return nil, session.Invalid("params.password", "is needed: client certificates are not supported")
	}
	login.Permanent = s.permanent != nil && *s.permanent
	if !login.Permanent {
		if s.neverIdle {
			return nil, errOnlyPermanent()
		}
		login.IdleTimeout = s.idle
	}
	login.Reserved = session.Attributes(s.reserved())
	issued, err := c.service.Login(c.ctx, c.Call, login)
	if err != nil {
		return nil, err
	}
	c.issued = issued.Key.Reveal()
	return c.describe(issued.Session, c.issued), nil
}

func alterSession(c *call) (any, error) {
	var s settings
	fields := s.fields()
	reject := func(v *jsonbody.Value) error {
		return v.Errorf("of a session cannot be changed: use createSession")
	}
	fields["username"], fields["password"] = reject, reject
	if err := c.envelope.parseParams(fields, fieldNames(s.fields())); err != nil {
		return nil, err
	}
	current, err := c.peek()
	if err != nil {
		return nil, err
	}
	switch {
	case s.permanent != nil && *s.permanent && !current.Permanent:
		return nil, &session.Error{
			Code:    session.CodeForbidden,
			Field:   "params.permanentSession",
			Message: "a temporary session cannot be made permanent: create a permanent one",
		}
	case s.permanent != nil && !*s.permanent && current.Permanent:
		return nil, &session.Error{
			Code:    session.CodeForbidden,
			Field:   "params.permanentSession",
			Message: "a permanent session cannot be made temporary: delete it and create another one",
		}
	case s.neverIdle && !current.Permanent:
		return nil, errOnlyPermanent()
	}
	checked, err := c.service.Alter(c.ctx, c.Call, session.Alteration{IdleTimeout: s.idle, Reserved: s.reserved()})
	if err != nil {
		return nil, err
	}
	return c.describe(checked.Session, *c.envelope.authToken), nil
}

func errOnlyPermanent() error {
	return session.Invalid(
		"params.idleConnectionTimeoutSeconds",
		"-1 is what permanent sessions report; use 0 for a session that does not expire by itself",
	)
}

func deleteSession(c *call) (any, error) {
	if err := c.noParams(); err != nil {
		return nil, err
	}
	if c.envelope.authToken == nil {
		return nil, errTokenNeeded()
	}
	checked, err := c.peek()
	unknown := session.CodeOf(err) == session.CodeUnauthenticated
	if err != nil && !unknown {
		return nil, err
	}
	if unknown {
		c.warnings = append(c.warnings, warning{codeNoSession, textNoSessionShort})
		if c.Key.IsZero() || checked.Policy != "" { // no token, or another protocol's
			return emptyResult{}, nil
		}
		// The token may have failed only because of its address binding. A logout must take effect from any address.
	}
	_, err = c.service.Logout(c.ctx, c.Call)
	return emptyResult{}, err
}

func pingSession(c *call) (any, error) {
	if err := c.noParams(); err != nil {
		return nil, err
	}
	if c.envelope.authToken == nil {
		return emptyResult{}, c.service.Ready(false)
	}
	_, err := c.checkAndTouch()
	return emptyResult{}, err
}

func (c *call) noParams() error {
	return c.envelope.parseParams(nil, "none")
}

// checkAndTouch authenticates the request's token and touches the session.
func (c *call) checkAndTouch() (session.Checked, error) { return c.check(c.service.Check) }

// peek authenticates the request's token without touching the session.
func (c *call) peek() (session.Checked, error) { return c.check(c.service.Peek) }

func (c *call) check(lookup func(context.Context, session.Call) (session.Checked, error)) (session.Checked, error) {
	if c.envelope.authToken == nil {
		return session.Checked{}, errTokenNeeded()
	}
	key, err := session.ParseKey(*c.envelope.authToken)
	if err != nil {
		return session.Checked{}, err
	}
	c.Key = key
	return requireFairComPolicy(lookup(c.ctx, c.Call))
}

// requireFairComPolicy treats other protocols' sessions as unauthenticated, but still returns them with the error.
func requireFairComPolicy(checked session.Checked, err error) (session.Checked, error) {
	if err == nil && checked.Policy != session.PresetFairCom {
		err = session.ErrUnauthenticated()
	}
	return checked, err
}
