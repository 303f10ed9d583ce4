package netx

import (
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"maps"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// notAuthenticated is the result of authenticate for every failure.
const notAuthenticated = "-1"

// tickleTime is a pseudo-preference: setting it to any value keeps the session alive.
const tickleTime = "TickleTime"

// rpcCall is one request in progress.
type rpcCall struct {
	*handler
	ctx context.Context
	contract.Call
	request *request

	args    []string       // the string parameters, in order
	bean    labelValueBean // the final, non-string parameter, if the method has one
	softErr error          // a failure reported through the result
}

// labelValueBean is the Java class LabelValueBean, as NetX sends it.
type labelValueBean struct{ label, value string }

// rpcMethod describes a JSON-RPC method.
type rpcMethod struct {
	numStrings    int // number of string parameters; the session key is first
	takesBean     bool
	needsResponse bool // useless as a notification
	signature     string
	run           func(c *rpcCall) (any, error)
}

func methodTable() map[string]rpcMethod {
	return map[string]rpcMethod{
		"authenticate": {numStrings: 2, needsResponse: true, signature: "authenticate(login, password)", run: authenticate},
		"setUserPreference": {
			numStrings: 1,
			takesBean:  true,
			signature:  "setUserPreference(sessionKey, {label, value})",
			run:        setUserPreference,
		},
		"getUserPreference": {
			numStrings:    2,
			needsResponse: true,
			signature:     "getUserPreference(sessionKey, label)",
			run:           getUserPreference,
		},
		"validateSession": {numStrings: 1, signature: "validateSession(sessionKey)", run: validateSession},
		"getSessionState": {
			numStrings: 1, needsResponse: true, signature: "getSessionState(sessionKey)", run: getSessionState,
		},
		"closeSession": {numStrings: 1, signature: "closeSession(sessionKey)", run: closeSession},
	}
}

func methodNames() []string { return slices.Sorted(maps.Keys(methodTable())) }

// bindParams parses the request's parameters for method m.
func (c *rpcCall) bindParams(m rpcMethod) error {
	paramsError := func(cause error) error {
		text := "the parameters are " + m.signature
		if cause != nil {
			text += ": " + cause.Error()
		}
		return &rpcError{codeParams, errInvalidArgument(text)}
	}
	params := c.request.params
	want := m.numStrings
	if m.takesBean {
		want++
	}
	if len(params) != want {
		return paramsError(nil)
	}
	for _, p := range params[:m.numStrings] {
		text, err := p.Text()
		if err != nil {
			return paramsError(err)
		}
		c.args = append(c.args, text)
	}
	if m.takesBean {
		if err := c.bean.parse(params[m.numStrings]); err != nil {
			return paramsError(err)
		}
	}
	return nil
}

func (b *labelValueBean) parse(v *jsonbody.Value) error {
	labelled := false
	err := v.ForEachMember(func(name string, v *jsonbody.Value) (err error) {
		switch name {
		case "label":
			labelled = true
			b.label, err = v.Text()
		case "value":
			if v.Kind() != jsontext.KindNull {
				b.value, err = v.Text()
			}
		default:
			err = v.Errorf("a preference has a label and a value")
		}
		return err
	})
	if err == nil && (!labelled || b.label == "") {
		err = v.Errorf("a preference needs a label")
	}
	return err
}

// authenticate returns the same result for every failure, as NetX does. The log has the cause.
func authenticate(c *rpcCall) (any, error) {
	ctx, cancel := protocol.CancelOnDisconnect(c.ctx)
	defer cancel()
	var issued session.IssuedSession
	issued, c.softErr = c.service.Login(
		ctx,
		c.Call,
		session.Login{User: c.args[0], Password: c.args[1], Policy: contract.PresetNetX},
	)
	key := notAuthenticated
	if c.softErr == nil {
		key = issued.Key.Reveal()
	}
	return key, nil
}

// setUserPreference also acts as a keep-alive, whichever preference is set: it resets the session's idle timeout, but
// never its inactivity timeout.
func setUserPreference(c *rpcCall) (any, error) {
	_, err := c.lookUpSessionWithoutTouch()
	if err == nil && c.bean.label == tickleTime {
		_, err = c.service.Touch(c.ctx, c.Call)
	} else if err == nil {
		_, err = c.service.PatchPreferences(c.ctx, c.Call, session.AttributePatch{c.bean.label: mustEncode(c.bean.value)})
	}
	c.softErr = err
	return err == nil, nil
}

// preferenceResult is the result of getUserPreference.
type preferenceResult struct {
	Label string  `json:"label"`
	Value *string `json:"value"` // nil = never set
}

func getUserPreference(c *rpcCall) (any, error) {
	if _, err := c.lookUpSessionWithoutTouch(); err != nil {
		return nil, err
	}
	preferences, err := c.service.Preferences(c.ctx, c.Call)
	if err != nil {
		return nil, err
	}
	result := preferenceResult{Label: c.args[1]}
	if raw, found := preferences.Values[result.Label]; found {
		var value string
		if err := json.Unmarshal(raw, &value); err == nil {
			result.Value = &value
		}
	}
	return result, nil
}

func validateSession(c *rpcCall) (any, error) {
	_, err := c.lookUpSessionWithoutTouch()
	if err == nil {
		_, err = c.service.Check(c.ctx, c.Call)
	}
	if session.CodeOf(err) == session.CodeUnauthenticated {
		c.softErr = err
		return false, nil
	}
	return true, err
}

// sessionStateResult is the result of getSessionState, which does not touch the session.
type sessionStateResult struct {
	User      string `json:"user"`
	Prompt    bool   `json:"prompt"`    // the client should prompt the user to stay logged in
	ExpiresAt string `json:"expiresAt"` // RFC 3339
}

func getSessionState(c *rpcCall) (any, error) {
	checked, err := c.lookUpSessionWithoutTouch()
	if err != nil {
		return nil, err
	}
	return sessionStateResult{
		User: checked.User, Prompt: checked.Prompt, ExpiresAt: checked.ExpiresAt.UTC().Format(time.RFC3339),
	}, nil
}

// closeSession revokes the session even if the key fails its address binding: a logout must take effect from any
// address.
func closeSession(c *rpcCall) (any, error) {
	if c.Key, _ = session.ParseKey(c.args[0]); c.Key.IsZero() {
		return true, nil
	}
	_, err := c.service.Logout(c.ctx, c.Call)
	return true, err
}

// lookUpSessionWithoutTouch looks up the session whose key is the call's first parameter, without touching it.
func (c *rpcCall) lookUpSessionWithoutTouch() (session.CheckResult, error) {
	key, err := session.ParseKey(c.args[0])
	if err != nil {
		return session.CheckResult{}, err
	}
	c.Key = key
	return c.service.Peek(c.ctx, c.Call)
}
