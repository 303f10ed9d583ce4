package rest

import "github.com/hydrastore/hydrastore/session"

// errCallerKeyMissing is ErrKeyMissing for a request about another user's key or password.
func errCallerKeyMissing() *session.Error {
	return &session.Error{Code: session.CodeCallerUnauthenticated, Field: "Authorization",
		Message: "is missing: send the caller's own key as Authorization: Bearer KEY; the user's was not checked"}
}

// errDeviceChallengeRequired reports that the device must sign the challenge in the response.
func errDeviceChallengeRequired() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "proof",
		Message: "the device must sign the challenge in Secure-Session-Challenge; forward this response to the browser"}
}
