package idp

import (
	"cmp"
	"crypto/cipher"
	"slices"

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

// documentOf returns the fields of a discovery document.
func documentOf(metadata *oidc.Provider) (document claimSet) {
	_ = metadata.Claims(&document) // discovery has decoded it before
	return document
}

// authStyleOf returns how the client authenticates. Without it, x/oauth2 would repeat a failed request in the other
// style, and providers treat a repeated code as theft.
func authStyleOf(metadata *oidc.Provider) oauth2.AuthStyle {
	methods := documentOf(metadata).texts("token_endpoint_auth_methods_supported")
	if len(methods) > 0 && !slices.Contains(methods, "client_secret_basic") {
		return oauth2.AuthStyleInParams
	}
	return oauth2.AuthStyleInHeader
}

// oauthConfig returns the configuration for authorization and token requests.
func (c *Client) oauthConfig(metadata *oidc.Provider, redirectURI string) *oauth2.Config {
	endpoint := metadata.Endpoint()
	endpoint.AuthStyle = authStyleOf(metadata)
	return &oauth2.Config{
		ClientID: c.id, ClientSecret: c.login.ClientSecret(), Endpoint: endpoint, RedirectURL: redirectURI,
		Scopes: append([]string{oidc.ScopeOpenID}, c.login.Scopes...),
	}
}
