package contract

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"io"
	"maps"
	"slices"

	"github.com/hydrastore/hydrastore/session"
)

// RequestHash identifies a request that carries an Idempotency-Key.
type RequestHash struct {
	Scope [sha256.Size]byte // the caller and the Idempotency-Key
	Body  [sha256.Size]byte // the request's content
}

// HashLogin hashes the fields that make two logins identical. It returns false without an IdempotencyKey. subject
// identifies the caller.
//
// Sealed values, and credentials that may be sealed, are excluded because the hash would confirm a guess. The password
// is excluded too: it is verified on every attempt, and a fast hash of it could be cracked from a stolen disk.
func HashLogin(l session.Login, subject string) (h RequestHash, ok bool) {
	if l.IdempotencyKey == "" {
		return h, false
	}
	scope, body := sha256.New(), sha256.New()
	WriteLengthPrefixed(scope, "POST /v1/sessions", subject, l.IdempotencyKey)
	WriteLengthPrefixed(body, l.User, l.Policy, l.ClientAddress.String(), l.UserAgent)
	if l.Permanent {
		WriteLengthPrefixed(body, "permanent")
	}
	if l.Anonymous {
		WriteLengthPrefixed(body, "anonymous")
	}
	if l.BindAddress {
		WriteLengthPrefixed(body, "bind")
	}
	if l.IdleTimeout != nil {
		WriteLengthPrefixed(body, "idle", l.IdleTimeout.String())
	}
	if l.Site != "" {
		WriteLengthPrefixed(body, "site", l.Site)
	}
	if l.Label != "" {
		WriteLengthPrefixed(body, "label", l.Label)
	}
	if i := l.Identity; i != nil {
		WriteLengthPrefixed(body, "identity", i.Issuer, i.Subject, i.SID)
	}
	if !l.Revokes.IsZero() {
		WriteLengthPrefixed(body, "ends", l.Revokes.String())
	}
	for _, name := range slices.Sorted(maps.Keys(l.Attributes)) {
		if name == CredentialsAttribute && !l.Trusted {
			WriteLengthPrefixed(body, "credentials", name)
			continue
		}
		WriteLengthPrefixed(body, name, string(l.Attributes[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(l.Reserved)) {
		WriteLengthPrefixed(body, "reserved", name, string(l.Reserved[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(l.Sealed)) {
		WriteLengthPrefixed(body, "sealed", name)
	}
	scope.Sum(h.Scope[:0])
	body.Sum(h.Body[:0])
	return h, true
}

// WriteLengthPrefixed writes each part with a length prefix, so that different lists never produce the same bytes.
func WriteLengthPrefixed(w hash.Hash, parts ...string) {
	for _, p := range parts {
		var length [4]byte
		binary.BigEndian.PutUint32(length[:], uint32(len(p)))
		_, _ = w.Write(length[:])
		_, _ = io.WriteString(w, p)
	}
}
