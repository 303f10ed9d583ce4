package session

import (
	"net/netip"
	"time"
)

// Login requests a new session. It replaces the session whose key comes with the call, as Subject or, for a password
// login, as the caller's own key. That session ends atomically, and its attributes are carried over if it is anonymous
// or belongs to the same user. Another user's key with role service or admin only authenticates the caller and is not
// replaced.
type Login struct {
	User     string
	Password string          // ignored if Trusted or Digest is set
	Digest   *PasswordDigest // instead of the password; nil = none
	// SecondFactor accompanies the password of a user who needs one; see FieldCode.
	SecondFactor SecondFactorProof
	// Trusted skips the password check: the caller has role service or admin and has authenticated the user itself.
	Trusted bool
	// Anonymous creates a session without a User. The caller must have an account. Any login that replaces the session
	// inherits its attributes.
	Anonymous bool
	Policy    string // "" = the user's first policy
	Permanent bool   // the session never expires; the policy must allow this
	// Site is the host of the protected site at which the key is valid, instead of at the REST API; see SiteAudience.
	// If it is "", a non-permanent login at a site or at the console gets the audience of its request.
	// A service may name only one of its User.Sites in a trusted login.
	Site string
	// BindAddress binds the session to its client's address, regardless of the policy.
	BindAddress bool
	// IdleTimeout overrides the policy's; 0 = none, nil = no override. Only services and admins may exceed the policy's.
	IdleTimeout *time.Duration
	// Remember asks for a cookie that outlives the browser, and for this idle timeout if it is longer than the policy's
	// and the policy has LongerIdleAllowed; 0 = neither.
	Remember   time.Duration
	Attributes Attributes
	Sealed     Attributes // further attributes, kept encrypted
	Reserved   Attributes // protocol-specific data; see Session.Reserved
	// Revokes is another session of the user that is revoked atomically if the login succeeds, to free a slot under a
	// limit; zero = none. It is ignored if it has already ended or belongs to another user.
	Revokes ID
	// ClientAddress is the end user's address. Only services and admins may set it. If it is unset, a password login uses
	// the caller's address, and a trusted login has an unknown address.
	ClientAddress  netip.Addr
	UserAgent      string
	IdempotencyKey string // "" = none
	Label          string // shown in session lists, such as "phone"; one line of at most MaxLabelBytes
	// Identity is the user's identity at an identity provider, which lets the provider revoke the session; nil = none.
	// Services and admins only.
	Identity *ProviderIdentity
	// Provider replaces the password: the node has verified the tokens of an identity provider. It needs an Identity, to
	// which the first login pins User. It must never be filled from a request; nil = none.
	Provider *ProviderLogin
}

// PasswordDigest proves knowledge of a password without sending it, by its MD5 or by challenge-response. It is accepted
// only for users for whom an admin enabled it (User.MD5Login), because MD5 does not protect a password.
type PasswordDigest struct {
	MD5 string // 32 hex digits, either case; excludes Challenge and Response
	// Challenge is one that the server has issued. Response is the MD5 of the challenge followed by the password's MD5,
	// both as 32 lower-case hex digits.
	Challenge, Response string
}

// SecondFactorProof is a second factor: either a code or a passkey. The zero value means none.
type SecondFactorProof struct {
	// Token is that of the login page's prompt. It replaces the password in a login. A code may instead come with the
	// password.
	Token string
	Code  string // a TOTP code or a recovery code
	// Passkey is the JSON form of the PublicKeyCredential that the browser returned for the prompt.
	Passkey string
	Label   string // of a passkey that is being enrolled; see Login.Label
	// SetupLink is the token of a setup link. If that allows a first factor, the login at a site prompts for it.
	SetupLink string
}

// FieldCode is the Error.Field of a login or reauthentication whose second factor is missing or wrong.
const FieldCode = "code"

// ReauthCredentials holds the credentials for a reauthentication.
type ReauthCredentials struct {
	Password string // ignored if Trusted
	Trusted  bool   // the service that presents the key has authenticated the user
	// SecondFactor accompanies the password, as in a Login.
	SecondFactor SecondFactorProof
}

// IssuedSession is the result of Login, Rotate, Reauthenticate and device requests, the only calls that reveal a key.
type IssuedSession struct {
	Key Key
	Session
	// Registration is the challenge with which a browser binds the session to its device; "" = the policy has
	// device_bound: off, or the session is bound already or permanent.
	Registration string
	// CookieLifetime is the cookie lifetime of a bound or remembered session; 0 = a browser session cookie.
	CookieLifetime time.Duration
	// RecoveryCodes are set if the call enrolled the user's first second factor. They cannot be read again.
	RecoveryCodes []string
	Attributes    Attributes
	Sealed        Attributes // may be nil
	ResponseMeta
}
