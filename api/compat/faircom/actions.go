package faircom

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// actionCall is one request in progress.
type actionCall struct {
	*handler
	ctx context.Context
	contract.Call
	envelope *requestEnvelope
	issued   string            // token of a new session, returned in the response
	warnings []responseWarning // returned if the request enables debug

	reserveMemory func(bytes int) error // see protocol.Request
}

// actionFunc executes a request and returns its result.
type actionFunc func(c *actionCall) (any, error)

// actionCreate is the only action that ignores the token.
const actionCreate = "createSession"

// emptyResult is the result of actions that return no data.
type emptyResult struct{}

func actionTable() map[string]actionFunc {
	return map[string]actionFunc{
		actionCreate: createSession, "alterSession": alterSession, "deleteSession": deleteSession,
		"describeSessions": describeSessions, "listSessions": listSessions, "pingSession": pingSession,
	}
}

func actionNames() []string   { return slices.Sorted(maps.Keys(actionTable())) }
func joinActionNames() string { return strings.Join(actionNames(), ", ") }

func createSession(c *actionCall) (any, error) {
	var s sessionSettings
	login := session.Login{Policy: contract.PresetFairCom}
	fields := s.fieldParsers()
	fields["username"] = func(v *jsonbody.Value) (err error) { login.User, err = v.Text(); return err }
	fields["password"] = func(v *jsonbody.Value) (err error) { login.Password, err = v.Text(); return err }
	if err := c.envelope.parseParams(fields, joinFieldNames(fields)); err != nil {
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
			return nil, errNegativeIdleTimeout()
		}
		login.IdleTimeout = s.idle
	}
	login.Reserved = session.Attributes(s.toAttributePatch())
	ctx, cancel := protocol.CancelOnDisconnect(c.ctx)
	defer cancel()
	issued, err := c.service.Login(ctx, c.Call, login)
	if err != nil {
		return nil, err
	}
	c.issued = issued.Key.Reveal()
	return c.describeSession(issued.Session, c.issued), nil
}

func alterSession(c *actionCall) (any, error) {
	var s sessionSettings
	fields := s.fieldParsers()
	reject := func(v *jsonbody.Value) error {
		return v.Errorf("of a session cannot be changed: use createSession")
	}
	fields["username"], fields["password"] = reject, reject
	if err := c.envelope.parseParams(fields, joinFieldNames(s.fieldParsers())); err != nil {
		return nil, err
	}
	current, err := c.authenticateWithoutTouch()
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
		return nil, errNegativeIdleTimeout()
	}
	checked, err := c.service.Alter(c.ctx, c.Call,
		contract.SessionChange{IdleTimeout: s.idle, Reserved: s.toAttributePatch()})
	if err != nil {
		return nil, err
	}
	return c.describeSession(checked.Session, *c.envelope.authToken), nil
}

func errNegativeIdleTimeout() error {
	return session.Invalid(
		"params.idleConnectionTimeoutSeconds",
		"-1 is what permanent sessions report; use 0 for a session that does not expire by itself",
	)
}

func deleteSession(c *actionCall) (any, error) {
	if err := c.requireNoParams(); err != nil {
		return nil, err
	}
	if c.envelope.authToken == nil {
		return nil, errTokenRequired()
	}
	c.ctx = contract.WithoutRequestSlot(c.ctx)
	c.NoAttributes = true
	checked, err := c.authenticateWithoutTouch()
	unknown := session.CodeOf(err) == session.CodeUnauthenticated
	if err != nil && !unknown {
		return nil, err
	}
	if unknown {
		c.warnings = append(c.warnings, responseWarning{codeNoSession, textNoSessionShort})
		if c.Key.IsZero() || checked.Policy != "" { // no token, or another protocol's
			return emptyResult{}, nil
		}
		// The token may have been rejected only because its session is bound to another IP address. A logout must take effect
		// from any address.
	}
	_, err = c.service.Logout(c.ctx, c.Call)
	return emptyResult{}, err
}

func pingSession(c *actionCall) (any, error) {
	if err := c.requireNoParams(); err != nil {
		return nil, err
	}
	if c.envelope.authToken == nil {
		return emptyResult{}, c.service.Ready(false)
	}
	_, err := c.authenticateAndTouchSession()
	return emptyResult{}, err
}

func (c *actionCall) requireNoParams() error {
	return c.envelope.parseParams(nil, "none")
}

// authenticateAndTouchSession authenticates the request's token and touches the session.
func (c *actionCall) authenticateAndTouchSession() (session.CheckResult, error) {
	return c.authenticateToken(c.service.Check)
}

// authenticateWithoutTouch authenticates the request's token without touching the session.
func (c *actionCall) authenticateWithoutTouch() (session.CheckResult, error) {
	return c.authenticateToken(c.service.Peek)
}

func (c *actionCall) authenticateToken(
	lookup func(context.Context, contract.Call) (session.CheckResult, error),
) (session.CheckResult, error) {
	if c.envelope.authToken == nil {
		return session.CheckResult{}, errTokenRequired()
	}
	key, err := session.ParseKey(*c.envelope.authToken)
	if err != nil {
		return session.CheckResult{}, err
	}
	c.Key = key
	return lookup(c.ctx, c.Call)
}
