package faircom

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// FairCom's error code and messages for a token that matches no session.
const (
	codeNoSession      = 12031
	textNoSessionShort = "'authToken' does not match any existing session. Use a valid 'authToken'."
	textNoSession      = "'authToken' does not match any existing session. Use a valid 'authToken' or use " +
		"'createSession' to create a valid 'authToken'."
)

// FairCom's other error codes are not public. Ours are 90000 plus the REST status for the same failure, so they cannot
// be mistaken for FairCom's. docs/protocols/faircom.md lists them.
const (
	customCodeBase = 90000
	codeTooLarge   = customCodeBase + http.StatusRequestEntityTooLarge
)

// requestError is an error together with the request that caused it.
type requestError struct {
	envelope *requestEnvelope
	err      error
}

func (e *requestError) Error() string { return e.err.Error() }
func (e *requestError) Unwrap() error { return e.err }

func errTokenRequired() error {
	return &session.Error{
		Code:    session.CodeUnauthenticated,
		Field:   "authToken",
		Message: "this action needs an authToken; createSession gives one",
	}
}

func errUnknownAction() error {
	return &session.Error{
		Code:    session.CodeNotFound,
		Field:   "action",
		Message: "there is no such action here; there are " + joinActionNames(),
	}
}

// responseBody is the body of every response.
type responseBody struct {
	RequestID    json.RawMessage `json:"requestId,omitempty"`
	Result       any             `json:"result,omitempty"`
	ErrorCode    int             `json:"errorCode"`
	ErrorMessage string          `json:"errorMessage"`
	AuthToken    *string         `json:"authToken,omitempty"`
	DebugInfo    *debugInfo      `json:"debugInfo,omitempty"`
}

type debugInfo struct {
	Request  map[string]json.RawMessage `json:"request"`
	Warnings []responseWarning          `json:"warnings"`
}

type responseWarning struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (e *requestEnvelope) successResponse(result any, c *actionCall) protocol.Response {
	resp := responseBody{Result: result, AuthToken: e.authTokenForResponse()}
	if c.issued != "" {
		resp.AuthToken = &c.issued
	}
	return e.encodeResponse(resp, c.warnings)
}

// errorResponse renders an error. f.Err carries the request if it was parsed.
func errorResponse(f protocol.Failure) protocol.Response {
	e := &requestEnvelope{}
	if known, ok := errors.AsType[*requestError](f.Err); ok {
		e = known.envelope
	}
	code, text := e.errorCodeOf(f)
	response := e.encodeResponse(responseBody{ErrorCode: code, ErrorMessage: text, AuthToken: e.authTokenForResponse()},
		nil)
	if f.Status == http.StatusMethodNotAllowed || f.Status == http.StatusRequestEntityTooLarge ||
		f.Status == http.StatusUnsupportedMediaType {
		response.Status = f.Status
	}
	return response
}

// errorCodeOf returns a failure's error code and message.
func (e *requestEnvelope) errorCodeOf(f protocol.Failure) (int, string) {
	if f.Public.Code == session.CodeUnauthenticated && e.authToken != nil && e.action != actionCreate {
		return codeNoSession, textNoSession
	}
	text := f.Public.Message
	if f.Public.Field != "" {
		text = "'" + f.Public.Field + "' " + text
	}
	return customCodeBase + f.Status, text
}

// authTokenForResponse returns the request's token, or nil if it is too long to be one.
func (e *requestEnvelope) authTokenForResponse() *string {
	if e.authToken == nil || len(*e.authToken) > maxTokenBytes {
		return nil
	}
	return e.authToken
}

func (e *requestEnvelope) encodeResponse(resp responseBody, warnings []responseWarning) protocol.Response {
	resp.RequestID = e.requestID
	if e.debug {
		resp.DebugInfo = &debugInfo{Request: e.echo, Warnings: append([]responseWarning{}, warnings...)}
	}
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(resp); err != nil {
		panic(err) // a reply always marshals
	}
	return protocol.Response{
		Status:      http.StatusOK,
		ContentType: "application/json",
		Body:        body.Bytes(),
		Operation:   e.action,
	}
}
