package auth

import (
	"crypto/sha256"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// SealingConfig configures the encryption of sealed attributes.
type SealingConfig struct {
	// Password derives the key that seals new values, once all nodes have it. It must be the same on all nodes. If it is
	// empty, this node seals nothing.
	Password string
	// Previous are earlier passwords, whose values can still be opened.
	Previous []string
	// PlainCredentials treats session.CredentialsAttribute as an ordinary attribute. By default it is sealed where
	// session.SealsCredentials requires it.
	PlainCredentials bool
	// Params are the costs of deriving a new key. Default DefaultSealParams.
	Params Argon2Params
}

// Validate returns an error for the first invalid password.
func (s SealingConfig) Validate() error {
	if len(s.Previous) > session.MaxSealKeys-1 {
		return session.TooLarge("encryption.previous_passphrases", "at most %d", session.MaxSealKeys-1)
	}
	for _, password := range s.Passwords() {
		if err := session.ValidatePassphrase(password); err != nil {
			return err
		}
	}
	return nil
}

// Passwords returns all passwords, the current one first.
func (s SealingConfig) Passwords() []string {
	if s.Password == "" {
		return s.Previous
	}
	return append([]string{s.Password}, s.Previous...)
}

// Names for sealing values that are not session attributes. Their owner is a hash, which is longer than a session id,
// so they cannot collide with attributes.
const (
	SealedMD5    = "md5"
	SealedSecret = "challenge secret"
)

// VerifierSealOwner returns the owner for sealing the MD5 of a user's password.
func VerifierSealOwner(user string) []byte {
	h := sha256.New()
	session.WriteLengthPrefixed(h, "user", user)
	return h.Sum(nil)
}

// ChallengeSealOwner returns the owner for sealing an hour's challenge secret.
func ChallengeSealOwner(hour time.Time) []byte {
	h := sha256.New()
	session.WriteLengthPrefixed(h, "hour", hour.UTC().Format(time.RFC3339))
	return h.Sum(nil)
}
