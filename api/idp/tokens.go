package idp

import (
	"encoding/json"
	"errors"

	"golang.org/x/oauth2"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// sessionTokens is what a session stores, encrypted, for its revalidation and its logout.
type sessionTokens struct {
	Subject      string `json:"sub"`
	RefreshToken string `json:"refresh_token,omitempty"` // "" = the session cannot be revalidated
	// MaybeUsed means that RefreshToken was sent and its response is unknown, so the provider may have replaced it.
	MaybeUsed bool `json:"maybe_used,omitempty"`
	// Reusable means that the last refresh did not replace RefreshToken.
	Reusable bool   `json:"reusable,omitempty"`
	IDToken  string `json:"id_token,omitempty"` // only with Dialect.EndSession
	// RedirectURI is that of the login, and so is known to be registered at the provider.
	RedirectURI string `json:"redirect_uri"`

	// Profile is that of the last ID token, because a refresh need not return one (OpenID Connect Core 1.0, section
	// 12.2). Name is the last user name from any source.
	Profile profile `json:"profile"`
	Name    string  `json:"name"`
}

// tokensPurpose binds encrypted tokens to their client.
func (c *Client) tokensPurpose() string { return "tokens " + c.login.Name }

// sealTokens encrypts t. It drops the ID token, which is only a hint, if the result would be too large.
func (c *Client) sealTokens(t sessionTokens) ([]byte, error) {
	plain, err := json.Marshal(t)
	if err != nil {
		return nil, err
	}
	sealed := c.seal(c.tokensPurpose(), string(plain))
	switch {
	case len(sealed) <= contract.MaxProviderTokensBytes:
		return sealed, nil
	case t.IDToken != "":
		t.IDToken = ""
		return c.sealTokens(t)
	}
	return nil, errors.New("the refresh token and the claims are too large to store")
}

// openTokens is the inverse of sealTokens. It returns false for the tokens of another client or an unknown secret.
func (c *Client) openTokens(sealed []byte) (t sessionTokens, ok bool) {
	var plain string
	ok = c.open(c.tokensPurpose(), sealed, &plain) && json.Unmarshal([]byte(plain), &t) == nil
	return t, ok
}

// clientOf returns the client that has sealed a session's tokens, and those tokens; nil if there is none.
func clientOf(clients []*Client, s contract.ProviderSession) (*Client, sessionTokens) {
	for _, c := range clients {
		if tokens, ok := c.openTokens(s.Tokens); ok {
			return c, tokens
		}
	}
	return nil, sessionTokens{}
}

// acceptIDToken updates t from a response's verified ID token, if it has one.
func (c *Client) acceptIDToken(t *sessionTokens, response *oauth2.Token, claims claimSet) {
	if claims == nil {
		return
	}
	t.Profile = t.Profile.refreshedBy(c.profileOf(claims), t.Subject)
	if c.login.EndSession {
		t.IDToken = rawIDToken(response)
	}
}

// currentProfile returns t's profile overlaid with the claims of the UserInfo endpoint, and updates t.Name.
func (c *Client) currentProfile(t *sessionTokens, userInfo claimSet) profile {
	p := t.Profile.overlaidWith(c.profileOf(userInfo))
	if p.Name == "" {
		p.Name = t.Name
	}
	t.Name = p.Name
	return p
}
