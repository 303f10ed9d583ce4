// Package webhook sends the events of the log to one receiver, signed as Standard Webhooks has it
// (https://www.standardwebhooks.com): at least once, in order, and from one server of the cluster at a time.
package webhook

import (
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// SecretPrefix begins a secret in its text form.
	SecretPrefix = "whsec_"

	leastSecret, mostSecret = 24, 64 // bytes, as Standard Webhooks has it
	mostSecrets             = 4
)

// Config of a Sender. All servers of a cluster need the same.
type Config struct {
	// URL of the receiver: https, or http on this machine. "" = there is none.
	URL string
	// Secrets sign each request. A receiver that knows one of them accepts it, so that they can be changed one after the
	// other. They are never printed.
	Secrets [][]byte
	// Events are the kinds that the receiver wants; nil = all of AllEvents. A reset always comes.
	Events []session.EventKind

	// The rest is the owner's to fill in.
	Transport http.RoundTripper // nil = net/http's
	Logger    *slog.Logger
}

// AllEvents are what a receiver can want.
func AllEvents() []session.EventKind {
	return []session.EventKind{
		session.EventLogin, session.EventLoginRepeated, session.EventKeyRotated, session.EventReauthenticated,
		session.EventSessionEnded, session.EventUserSessionsRevoked, session.EventUserCreated, session.EventUserChanged,
		session.EventUserDeleted, session.EventLoginAfterRevoke,
	}
}

// Validate tells the first setting that cannot work.
func (c Config) Validate() error {
	if c.URL == "" {
		return nil
	}
	if err := ValidateURL(c.URL); err != nil {
		return err
	}
	if len(c.Secrets) == 0 {
		return errors.New("a webhook needs a secret, with which its receiver tells its requests from forged ones")
	}
	for _, kind := range c.Events {
		if !slices.Contains(AllEvents(), kind) {
			return fmt.Errorf("there is no event %q", kind)
		}
	}
	return nil
}

// ValidateURL refuses receivers to which events would travel in the clear.
func ValidateURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil || u.Fragment != "" {
		return errors.New("a URL is needed here, such as https://example.org/hooks")
	}
	address, _ := netip.ParseAddr(u.Hostname())
	here := u.Hostname() == "localhost" || address.IsLoopback()
	if u.Scheme != "https" && !(u.Scheme == "http" && here) {
		return errors.New("must begin with https://, unless the receiver is on this machine")
	}
	return nil
}

// ParseSecrets reads the secrets of a file: one a line, as "whsec_" and base 64 of 24 to 64 bytes.
func ParseSecrets(text string) (secrets [][]byte, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		secret, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(line, SecretPrefix))
		if err != nil || len(secret) < leastSecret || len(secret) > mostSecret {
			return nil, fmt.Errorf("a secret is %q and the base 64 of %d to %d random bytes: openssl rand -base64 32 makes one",
				SecretPrefix, leastSecret, mostSecret)
		}
		secrets = append(secrets, secret)
	}
	if len(secrets) == 0 || len(secrets) > mostSecrets {
		return nil, fmt.Errorf("1 to %d secrets are needed, one a line", mostSecrets)
	}
	return secrets, nil
}
