package auth

import (
	"crypto/sha256"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// SealingConfig configures the encryption of sealed attributes.
type SealingConfig struct {
	// Password is the passphrase from which the key for encrypting new values is derived. The key is used once all nodes
	// have it. Password must be the same on all nodes. If it is empty, this node encrypts nothing.
	Password string
	// Previous lists earlier passwords, so that values encrypted with them can still be decrypted.
	Previous []string
	// PlainCredentials treats contract.CredentialsAttribute as an ordinary attribute. By default it is sealed where
	// contract.MustSealCredentialsAttribute requires it.
	PlainCredentials bool
	// Params are the costs of deriving a new key. Default DefaultSealKeyArgon2Params.
	Params Argon2Params
}

// Validate returns an error for the first invalid password.
func (s SealingConfig) Validate() error {
	if len(s.Previous) > contract.MaxSealKeys-1 {
		return session.TooLarge("encryption.previous_passphrases", "at most %d", contract.MaxSealKeys-1)
	}
	for _, password := range s.Passwords() {
		if err := contract.ValidatePassphrase(password); err != nil {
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

// The name arguments of SealKey.Seal for values that are not session attributes. Their owner argument is a hash, which
// is longer than a session id, so they cannot collide with attributes.
const (
	SealedMD5    = "md5"
	SealedSecret = "challenge secret"
)

// PasswordMD5AssociatedData returns the owner argument of SealKey.Seal for encrypting the MD5 of a user's password.
func PasswordMD5AssociatedData(user string) []byte {
	h := sha256.New()
	contract.WriteLengthPrefixed(h, "user", user)
	return h.Sum(nil)
}

// ChallengeSecretAssociatedData returns the owner argument of SealKey.Seal for encrypting the secret that signs the
// given hour's login challenges.
func ChallengeSecretAssociatedData(hour time.Time) []byte {
	h := sha256.New()
	contract.WriteLengthPrefixed(h, "hour", hour.UTC().Format(time.RFC3339))
	return h.Sum(nil)
}
