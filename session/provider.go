package session

import "time"

// ProviderGrant is what the claims of an identity provider give a session. All fields are in canonical form.
type ProviderGrant struct {
	UserInfo
	DisplayName string // "" = unknown
	Roles       []Role
	ValidFor    time.Duration // the session ends unless the provider confirms it within this time
}

// ProviderLogin is an authentication by an identity provider, which the caller has verified.
type ProviderLogin struct {
	ProviderGrant
	AuthAge      time.Duration // since the user authenticated at the provider
	SecondFactor bool          // the provider reports a second factor; a policy that requires one rejects other logins
	// Tokens are the refresh token and whatever else the caller needs to revalidate the session. The caller encrypts them.
	Tokens []byte
	// SharesTokens means that the provider keeps one refresh token per user. The user's other sessions then get the
	// tokens and the grant of this login.
	SharesTokens bool
	Unconfirmed  bool          // the session cannot be revalidated
	RevalidateIn time.Duration // until the session is first due
}

// ProviderIdentity identifies a user at an identity provider. Sessions store only hashes of it.
type ProviderIdentity struct {
	Issuer  string // as it appears in the provider's tokens
	Subject string // the claim "sub"
	SID     string // the claim "sid", the provider's session id; "" = none
}
