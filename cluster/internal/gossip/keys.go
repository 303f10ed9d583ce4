package gossip

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/hashicorp/memberlist"
)

// To rotate keys without downtime, complete each step on all nodes before the next: InstallKey, UseKey, RemoveKey.
// These methods affect only this node. Their errors never contain a key.

// Errors of the key ring.
var (
	// ErrUnknownKey means that the key is not installed on this node.
	ErrUnknownKey = errors.New("gossip: the key is not installed, install it on all nodes first")
	// ErrKeyInUse means that the primary key cannot be removed.
	ErrKeyInUse = errors.New("gossip: the key is in use, use another on all nodes first")
	// ErrTooManyKeys means that the keyring is full.
	ErrTooManyKeys = fmt.Errorf("gossip: the ring holds %d keys, remove one first", maxKeys)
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

// InstallKey adds key for decryption. It is idempotent.
func (p *Pool) InstallKey(key []byte) error {
	if err := ValidateKey(key); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	return p.withKeyring(func(ring *memberlist.Keyring) error {
		if len(ring.GetKeys()) >= maxKeys && !containsKey(ring, key) {
			return ErrTooManyKeys
		}
		return ring.AddKey(bytes.Clone(key))
	})
}

// UseKey makes this node encrypt with key.
func (p *Pool) UseKey(key []byte) error {
	return p.withKeyring(func(ring *memberlist.Keyring) error {
		if !containsKey(ring, key) {
			return ErrUnknownKey
		}
		return ring.UseKey(bytes.Clone(key))
	})
}

// RemoveKey removes key from this node. Removing a key that is not installed does nothing.
func (p *Pool) RemoveKey(key []byte) error {
	return p.withKeyring(func(ring *memberlist.Keyring) error {
		primary := ring.GetPrimaryKey()
		if bytes.Equal(primary, key) {
			return ErrKeyInUse
		}
		if !containsKey(ring, key) {
			return nil
		}
		// memberlist removes a key in place, from a slice that in-flight packets may be reading. UseKey allocates a new slice
		// first.
		if err := ring.UseKey(primary); err != nil {
			return err
		}
		return ring.RemoveKey(key)
	})
}

// Keys returns copies of the installed keys, primary first. They are secrets.
func (p *Pool) Keys() [][]byte {
	p.ringMu.Lock()
	defer p.ringMu.Unlock()
	var keys [][]byte
	for _, key := range p.ring.GetKeys() {
		keys = append(keys, bytes.Clone(key))
	}
	return keys
}

// withKeyring runs f with exclusive access to the keyring.
func (p *Pool) withKeyring(f func(*memberlist.Keyring) error) error {
	p.ringMu.Lock()
	defer p.ringMu.Unlock()
	return f(p.ring)
}

func containsKey(ring *memberlist.Keyring, key []byte) bool {
	for _, k := range ring.GetKeys() {
		if bytes.Equal(k, key) {
			return true
		}
	}
	return false
}
