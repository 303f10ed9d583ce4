// Package webhook sends the log's events to one receiver, signed according to Standard Webhooks
// (https://www.standardwebhooks.com). Events are delivered at least once, in order, and from one server at a time.
package webhook

import (
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// SecretPrefix starts the text form of a secret.
	SecretPrefix = "whsec_"

	minSecretBytes, maxSecretBytes = 24, 64 // per Standard Webhooks
	maxSecrets                     = 4
)

// Config configures a Sender. It must be equal on all servers of a cluster.
type Config struct {
	// URL is the receiver's: https, or http on a loopback host. "" = no webhook.
	URL string
	// Secrets each sign every request. The receiver needs only one of them, so they can be rotated without downtime. They
	// are never printed.
	Secrets [][]byte
	// Events are the kinds of events to send; nil = AllEventKinds. A reset event, which reports that events were missed,
	// is always sent.
	Events []session.EventKind
	// RootCAs verify the receiver's certificate; nil = the system's CAs.
	RootCAs *x509.CertPool

	Logger *slog.Logger // set by the node
}

// AllEventKinds returns the kinds that Config.Events may contain.
func AllEventKinds() []session.EventKind {
	return []session.EventKind{
		session.EventLogin, session.EventLoginRepeated, session.EventKeyRotated, session.EventReauthenticated,
		session.EventSessionEnded, session.EventUserSessionsRevoked, session.EventUserCreated, session.EventUserChanged,
		session.EventUserDeleted, session.EventLoginAfterRevoke, session.EventWriteSuppressed,
	}
}

// Validate returns an error for the first invalid setting.
func (c Config) Validate() error {
	if c.URL == "" {
		return nil
	}
	if err := ValidateURL(c.URL); err != nil {
		return err
	}
	if len(c.Secrets) == 0 {
		return errors.New("a webhook needs a secret, so that the receiver can authenticate its requests")
	}
	for _, kind := range c.Events {
		if !slices.Contains(AllEventKinds(), kind) {
			return fmt.Errorf("unknown event %q", kind)
		}
	}
	return nil
}

// ValidateURL rejects URLs over which events would cross the network unencrypted.
func ValidateURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.User != nil || u.Fragment != "" {
		return errors.New("must be a URL, such as https://example.org/hooks")
	}
	address, _ := netip.ParseAddr(u.Hostname())
	loopback := u.Hostname() == "localhost" || address.IsLoopback()
	if u.Scheme != "https" && !(u.Scheme == "http" && loopback) {
		return errors.New("must begin with https://, unless the receiver is on this machine")
	}
	return nil
}

// ParseSecrets parses a secrets file. Each line is "whsec_" followed by the base64 of 24 to 64 bytes.
func ParseSecrets(text string) (secrets [][]byte, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		secret, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(line, SecretPrefix))
		if err != nil || len(secret) < minSecretBytes || len(secret) > maxSecretBytes {
			return nil, fmt.Errorf("a secret is %q and the base 64 of %d to %d random bytes: openssl rand -base64 32 makes one",
				SecretPrefix, minSecretBytes, maxSecretBytes)
		}
		secrets = append(secrets, secret)
	}
	if len(secrets) == 0 || len(secrets) > maxSecrets {
		return nil, fmt.Errorf("1 to %d secrets are needed, one a line", maxSecrets)
	}
	return secrets, nil
}
