package idp

import (
	"cmp"
	"crypto/cipher"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// Client logs users in through one provider. Its methods are safe for concurrent use.
type Client struct {
	provider  *provider
	id        string
	login     LoginConfig
	names     namespace
	keys      []cipher.AEAD // the first encrypts
	refreshes breaker
}

func newClient(p *provider, i Issuer) (*Client, error) {
	names := newNamespace(i.Login, p.config.Issuers)
	keys, err := deriveKeys(i)
	return &Client{provider: p, id: i.ClientID, login: *i.Login, names: names, keys: keys}, err
}

// Name returns LoginConfig.Name.
func (c *Client) Name() string { return c.login.Name }

// Title returns the provider's name as users know it.
func (c *Client) Title() string { return cmp.Or(c.login.Title, c.login.Name) }

// HasUser reports whether a user who has logged in through any provider belongs to this one.
func (c *Client) HasUser(user string) bool { return c.names.has(user) }

// oauthConfig returns the configuration for authorization and token requests.
func (c *Client) oauthConfig(metadata *providerMetadata, redirectURI string) *oauth2.Config {
	endpoint := metadata.Endpoint()
	endpoint.AuthStyle = metadata.authStyle
	return &oauth2.Config{
		ClientID: c.id, ClientSecret: c.login.ClientSecret(), Endpoint: endpoint, RedirectURL: redirectURI,
		Scopes: append([]string{oidc.ScopeOpenID}, c.login.Scopes...),
	}
}
