package contract

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// PendingLoginLifetime is the time for presenting or enrolling a second factor after the password was accepted: the
	// maximum of OWASP ASVS 5.0, 6.5.5.
	PendingLoginLifetime = 10 * time.Minute
	// MaxPasskeys bounds the passkeys of one user.
	MaxPasskeys = 10
	// FactorTOTP is the ID of a user's authenticator app (RFC 6238) among the user's second factors.
	FactorTOTP = "totp"
)

// SecondFactorPrompt asks a user to present or to enroll a second factor. It is the cause of ErrSecondFactorRequired
// and ErrWrongSecondFactor, where errors.As finds it.
type SecondFactorPrompt struct {
	// Token continues the login or enrollment at any node, once, at the same site and within PendingLoginLifetime. It is
	// not a key. It and the fields below Roles are set only for calls at a site.
	Token  string
	Enroll bool           // the proof must be for a new factor
	Roles  []session.Role // that the user would have

	HasTOTP    bool   // the user has an authenticator app
	TOTPSecret string // of the app to enroll, in base32
	TOTPImage  []byte // a PNG image of the QR code for TOTPSecret
	// PasskeyOptions is the JSON form of WebAuthn's creation options if Enroll is set, and otherwise of its request
	// options; "" = no passkey can be used at this host.
	PasskeyOptions string
}

// Error reveals none of the prompt's secrets.
func (*SecondFactorPrompt) Error() string { return "prompt for a second factor" }

// SecondFactor is an enrolled authenticator app or passkey.
type SecondFactor struct {
	ID          string    // FactorTOTP, or a passkey's credential ID in base64url
	Label, Host string    // of a passkey, which is valid only at that host
	CreatedAt   time.Time // of a passkey
}

// SecondFactorList is what a user has enrolled.
type SecondFactorList struct {
	Items         []SecondFactor
	RecoveryCodes int // that are unused
}

// The Error.Field values of errors about second factors, besides session.FieldCode.
const (
	FieldPendingLogin = "pending_login" // see ErrPendingLoginExpired
	FieldEnrollment   = "enrollment"    // see ErrEnrollmentRequired
	FieldSecondFactor = "second_factor" // the message suits the user
)

// ErrSecondFactorRequired rejects a correct password that came without the user's second factor.
func ErrSecondFactorRequired() *session.Error {
	return &session.Error{Code: session.CodeUnauthenticated, Field: session.FieldCode,
		Message: "is missing: this user needs a one-time code or a recovery code in addition to the password"}
}

// ErrEnrollmentRequired rejects a correct password of a user who needs a second factor and has none.
func ErrEnrollmentRequired() *session.Error {
	return &session.Error{Code: session.CodeUnauthenticated, Field: FieldEnrollment,
		Message: "a policy requires a second factor, and this user has none: an admin can issue a link that enrolls one, " +
			"with: hydrastore user link NAME --second-factor"}
}

// ErrWrongSecondFactor rejects a code or passkey that is wrong or already used.
func ErrWrongSecondFactor() *session.Error {
	return &session.Error{Code: session.CodeUnauthenticated, Field: session.FieldCode,
		Message: "is wrong or was already used; wait for the next code"}
}

// ErrPendingLoginExpired rejects a SecondFactorProof.Token that is expired, used or invalid.
func ErrPendingLoginExpired() *session.Error {
	return &session.Error{Code: session.CodeUnauthenticated, Field: FieldPendingLogin, Message: "has expired: start again"}
}

// ErrSecondFactorForbidden rejects a change of second factors for the given reason.
func ErrSecondFactorForbidden(reason string) *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: FieldSecondFactor, Message: reason}
}

// ErrSessionLacksSecondFactor rejects a valid session whose user must authenticate again, with a second factor.
func ErrSessionLacksSecondFactor() *session.Error {
	return &session.Error{Code: session.CodeReauthenticate, Field: FieldSecondFactor,
		Message: "the user must authenticate again, with a second factor: POST /v1/session/reauthenticate"}
}

// EnrolledError is the failure of a login or reauthentication after it has enrolled the user's first second factor. The
// factor stays active, so the user must still get its recovery codes. The message omits them.
type EnrolledError struct {
	Err           error
	RecoveryCodes []string
}

// Error implements error.
func (e *EnrolledError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *EnrolledError) Unwrap() error { return e.Err }
