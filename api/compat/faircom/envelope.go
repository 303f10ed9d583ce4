package faircom

import (
	"encoding/json"
	"encoding/json/jsontext"
	"slices"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/session"
)

// requestEnvelope holds the members common to all requests.
type requestEnvelope struct {
	action    string
	authToken *string         // nil = not given
	requestID json.RawMessage // verbatim; nil = not given
	debug     bool
	params    *jsonbody.Value // an object; nil = not given
	echo      map[string]json.RawMessage
}

// apiVersions returns the supported API versions.
func apiVersions() []string { return []string{"1.0"} }

// parseEnvelope parses a request. On error it also returns the members parsed so far, so that the response can identify
// the request.
func parseEnvelope(body []byte) (*requestEnvelope, error) {
	e := &requestEnvelope{echo: map[string]json.RawMessage{}}
	err := jsonbody.ReadObject(body, e.parseTopLevelField)
	switch {
	case err != nil:
		return e, err
	case e.action == "":
		return e, session.Invalid("action", "is needed: one of %s", joinActionNames())
	}
	return e, nil
}

func (e *requestEnvelope) parseTopLevelField(name string, v *jsonbody.Value) (err error) {
	if name != "params" && v.Kind() == jsontext.KindNull {
		return nil
	}
	switch name {
	case "api":
		err = requireOneOf(v, "admin")
	case "apiVersion":
		err = requireOneOf(v, apiVersions()...)
	case "action":
		e.action, err = v.Text()
	case "authToken":
		var token string
		token, err = v.Text()
		e.authToken = &token
	case "requestId":
		err = e.parseRequestID(v)
	case "debug":
		var level string
		level, err = parseBoundedString(v, MaxSettingBytes)
		e.debug = level != "none" && level != ""
	case "responseOptions":
		err = v.ForEachMember(
			func(string, *jsonbody.Value) error { return nil },
		) // ignored: these options format query results, which no supported action returns
	case "params":
		if v.Kind() != jsontext.KindBeginObject {
			return v.Errorf("must be an object")
		}
		e.params = v
		return nil
	default:
		return v.Errorf(
			"unknown member; a request has api, action, params, authToken, requestId, responseOptions, apiVersion and debug",
		)
	}
	raw, malformed := v.Raw()
	if malformed != nil {
		return malformed
	}
	e.echo[name] = raw
	return err
}

func (e *requestEnvelope) parseRequestID(v *jsonbody.Value) error {
	if k := v.Kind(); k != jsontext.KindString && k != jsontext.KindNumber {
		return v.Errorf("must be a string or a number")
	}
	raw, err := v.Raw()
	if err != nil {
		return err
	}
	if len(raw) > MaxRequestIDBytes {
		return v.Errorf("has at most %d bytes", MaxRequestIDBytes)
	}
	e.requestID = raw
	return nil
}

func requireOneOf(v *jsonbody.Value, allowed ...string) error {
	text, err := v.Text()
	if err == nil && !slices.Contains(allowed, text) {
		err = v.Errorf("must be %q", allowed)
	}
	return err
}

// parseBoundedString reads a string of at most limit bytes.
func parseBoundedString(v *jsonbody.Value, limit int) (string, error) {
	text, err := v.Text()
	if err == nil && len(text) > limit {
		err = v.Errorf("has at most %d bytes", limit)
	}
	return text, err
}

// parseBool reads a boolean or the string "true" or "false". FairCom's documentation uses both.
func parseBool(v *jsonbody.Value) (bool, error) {
	if v.Kind() != jsontext.KindString {
		return v.Boolean()
	}
	switch text, _ := v.Text(); text {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, v.Errorf("must be true or false")
}

// parseParams passes each member of the optional params object to its handler in known. An unknown member is an error,
// whose message quotes names as the list of valid members.
func (e *requestEnvelope) parseParams(parsers map[string]func(*jsonbody.Value) error, allowedNames string) error {
	if e.params == nil {
		return nil
	}
	echoed := map[string]json.RawMessage{}
	err := e.params.ForEachMember(func(name string, v *jsonbody.Value) error {
		take, found := parsers[name]
		if !found {
			return v.Errorf("unknown member; this action takes %s", allowedNames)
		}
		if name != "password" {
			raw, err := v.Raw()
			if err != nil {
				return err
			}
			echoed[name] = raw
		}
		return take(v)
	})
	if err != nil {
		return err
	}
	e.echo["params"], err = json.Marshal(echoed)
	return err
}
