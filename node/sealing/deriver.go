package sealing

import (
	"sync"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// maxDerivations bounds the cache of derived encryption keys. It must hold the cluster's keys plus those of a cluster
// that is being migrated into it.
const maxDerivations = 4 * contract.MaxSealKeys

// sealKeyDeriver derives seal keys from the node's passphrases. It caches the results, because a repeated migration
// supplies the same keys again.
type sealKeyDeriver struct {
	passwords  []string
	hasCurrent bool // the first passphrase is the current one

	mu    sync.Mutex
	cache map[auth.SealKeyParams]derivedKey
}

// derivedKey is a cached result. key is nil if no passphrase matches; current means that the current passphrase did.
type derivedKey struct {
	key     *auth.SealKey
	current bool
}

// derive returns the encryption key for r from the node's passphrases. It is slow unless the result is cached.
func (d *sealKeyDeriver) derive(r auth.SealKeyParams) derivedKey {
	d.mu.Lock()
	defer d.mu.Unlock()
	if known, done := d.cache[r]; done {
		return known
	}
	var result derivedKey
	for i, password := range d.passwords {
		if key, fits := r.DeriveKey(password); fits {
			result = derivedKey{key, d.hasCurrent && i == 0}
			break
		}
	}
	if len(d.cache) >= maxDerivations {
		clear(d.cache)
	}
	d.cache[r] = result
	return result
}
