package netx

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
)

// request is one JSON-RPC request.
type request struct {
	id           json.RawMessage // verbatim; null if unknown
	notification bool            // the request has no id and gets no response
	method       string
	params       []*jsonbody.Value
}

// rpcError is an error whose code JSON-RPC prescribes.
type rpcError struct {
	code int
	err  error
}

func (e *rpcError) Error() string { return e.err.Error() }
func (e *rpcError) Unwrap() error { return e.err }

// parseRequest parses a request. On error it also returns the members parsed so far, so that the response can identify
// the request.
func parseRequest(body []byte) (*request, error) {
	r := &request{id: json.RawMessage("null"), notification: true}
	if trimmed := bytes.TrimLeft(body, " \t\r\n"); len(trimmed) > 0 && trimmed[0] == '[' {
		return r, errInvalidRequest("batches are not supported: send one request at a time")
	}
	var firstErr error // reported after the whole request is read, so that the id is known
	note := func(err error) {
		if firstErr == nil {
			firstErr = err
		}
	}
	version := ""
	err := jsonbody.ReadObject(body, func(name string, v *jsonbody.Value) error {
		switch name {
		case "jsonrpc":
			version = stringOrEmpty(v)
		case "method":
			if r.method = stringOrEmpty(v); r.method == "" {
				note(errInvalidRequest("method must be a string that is not empty"))
			}
		case "id":
			note(r.parseID(v))
		case "params":
			note(r.parseParams(v))
		case "dataContext":
			if stringOrEmpty(v) != "json" {
				note(errInvalidRequest(`dataContext, where it is given, must be "json"`))
			}
		default:
			if firstErr == nil { // one error is enough
				firstErr = errInvalidRequest("a request has jsonrpc, method, params, id and dataContext, no other member")
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return r, &rpcError{codeParse, err}
	case version != "2.0":
		firstErr = errInvalidRequest(`jsonrpc must be "2.0"`)
	case firstErr == nil && r.method == "":
		firstErr = errInvalidRequest("method is missing")
	}
	return r, firstErr
}

func stringOrEmpty(v *jsonbody.Value) string {
	text, err := v.Text()
	if err != nil {
		return ""
	}
	return text
}

func (r *request) parseID(v *jsonbody.Value) error {
	r.notification = false
	switch v.Kind() {
	case jsontext.KindString, jsontext.KindNumber, jsontext.KindNull:
	default:
		return errInvalidRequest("id must be a string, a number or null")
	}
	raw, err := v.Raw()
	if err != nil {
		return err
	}
	if len(raw) > MaxIDBytes {
		return errInvalidRequest("id is too long")
	}
	r.id = raw
	return nil
}

func (r *request) parseParams(v *jsonbody.Value) error {
	if v.Kind() == jsontext.KindBeginObject {
		return &rpcError{codeParams, errInvalidArgument("parameters go by their position, in an array")}
	}
	if v.Kind() != jsontext.KindBeginArray {
		return errInvalidRequest("params must be an array")
	}
	err := v.ForEachElement(MaxParams, func(v *jsonbody.Value) error {
		r.params = append(r.params, v)
		return nil
	})
	if err != nil {
		return &rpcError{codeParams, err}
	}
	return nil
}
