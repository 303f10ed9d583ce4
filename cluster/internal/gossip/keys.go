package gossip

import (
	"bytes"
	"fmt"

	"github.com/hashicorp/memberlist"
)

// ValidateKey returns an error if key has an invalid length. The error does not contain the key.
func ValidateKey(key []byte) error {
	if err := memberlist.ValidateKey(key); err != nil {
		return fmt.Errorf("a key has 16, 24 or 32 bytes, this one %d", len(key))
	}
	return nil
}

// newKeyring copies the keys.
func newKeyring(keys [][]byte) (*memberlist.Keyring, error) {
	copies := make([][]byte, len(keys))
	for i, key := range keys {
		copies[i] = bytes.Clone(key)
	}
	return memberlist.NewKeyring(copies, copies[0])
}
