package netx

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// JSON-RPC 2.0, section 5.1.
const (
	codeParse    = -32700
	codeRequest  = -32600
	codeMethod   = -32601
	codeParams   = -32602
	codeInternal = -32603
)

// Our codes, from the range that JSON-RPC reserves for servers.
const (
	codeKey         = -32001 // the session key is invalid, for any reason
	codeForbidden   = -32002
	codeLimit       = -32003 // a preference or session limit, or throttling
	codeUnavailable = -32004 // definitely not applied
	codeUnknown     = -32005 // may have been applied
)

// errorWithRequest is an error together with the request that caused it.
type errorWithRequest struct {
	request *request
	err     error
}

func (e *errorWithRequest) Error() string { return e.err.Error() }
func (e *errorWithRequest) Unwrap() error { return e.err }

func errInvalidArgument(message string) error {
	return &session.Error{Code: session.CodeInvalid, Message: message}
}

func errInvalidRequest(message string) error {
	return &rpcError{codeRequest, errInvalidArgument(message)}
}

func errMethodNotFound() error {
	return &rpcError{codeMethod, &session.Error{Code: session.CodeNotFound, Message: "there is no such method here"}}
}

// responseBody is the body of every response, in the member order of NetX's examples.
type responseBody struct {
	ID      json.RawMessage `json:"id"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   *rpcErrorObject `json:"error,omitempty"`
	JSONRPC string          `json:"jsonrpc"`
}

type rpcErrorObject struct {
	Code    int          `json:"code"`
	Message string       `json:"message"`
	Data    rpcErrorData `json:"data"`
}

// rpcErrorData carries the REST error code.
type rpcErrorData struct {
	Code session.Code `json:"code"`
}

// successResponse responds with a result. softErr is a failure that NetX reports through the result instead of an
// error.
func (r *request) successResponse(result any, errReportedInResult error) protocol.Response {
	var response protocol.Response
	if r.notification {
		response = protocol.Response{Status: http.StatusNoContent, Operation: r.method}
	} else {
		response = r.encodeResponse(responseBody{Result: mustEncode(result)})
	}
	response.Err = errReportedInResult
	return response
}

// errorResponse renders an error. f.Err carries the request if it was parsed.
func errorResponse(f protocol.Failure) protocol.Response {
	r := &request{id: json.RawMessage("null")}
	if known, ok := errors.AsType[*errorWithRequest](f.Err); ok {
		r = known.request
	}
	code := rpcErrorCode(f)
	if r.notification && code != codeParse && code != codeRequest {
		return r.successResponse(nil, nil)
	}
	text := f.Public.Message
	if f.Public.Field != "" {
		text = f.Public.Field + ": " + text
	}
	response := r.encodeResponse(responseBody{
		Error: &rpcErrorObject{Code: code, Message: text, Data: rpcErrorData{f.Public.Code}},
	})
	if f.Status == http.StatusMethodNotAllowed || f.Status == http.StatusRequestEntityTooLarge ||
		f.Status == http.StatusUnsupportedMediaType {
		response.Status = f.Status
	}
	return response
}

// rpcErrorCode returns the JSON-RPC code of a failure.
func rpcErrorCode(f protocol.Failure) int {
	if prescribed, ok := errors.AsType[*rpcError](f.Err); ok {
		return prescribed.code
	}
	switch f.Public.Code {
	case session.CodeUnauthenticated:
		return codeKey
	case session.CodeForbidden:
		return codeForbidden
	case session.CodeTooLarge, session.CodeSessionLimit, session.CodeOutOfMemory, session.CodeThrottled:
		return codeLimit
	case session.CodeNoQuorum, session.CodeOverloaded, session.CodeUnavailable, session.CodeTooStale:
		return codeUnavailable
	case session.CodeOutcomeUnknown:
		return codeUnknown
	case session.CodeInternal:
		return codeInternal
	}
	return codeRequest
}

func (r *request) encodeResponse(resp responseBody) protocol.Response {
	resp.ID, resp.JSONRPC = r.id, "2.0"
	return protocol.Response{
		Status:      http.StatusOK,
		ContentType: "application/json",
		Body:        mustEncode(resp),
		Operation:   r.method,
	}
}

// mustEncode marshals a value that cannot fail to encode.
func mustEncode(v any) json.RawMessage {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		panic(err)
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}
