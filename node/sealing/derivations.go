package sealing

import (
	"sync"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// maxDerivations bounds how many are remembered: the keys of the cluster, and those of a home that is about to be moved
// into it.
const maxDerivations = 4 * session.MaxSealKeys

// derivations derive seal keys from the node's passwords, each once: a move that begins anew brings the same ones
// again.
type derivations struct {
	passwords []string
	present   bool // the first password is the present one

	mu   sync.Mutex
	done map[auth.SealRecipe]derivation
}

// derivation is what came of one: key is nil where no password fits, and present tells that it is the present one's.
type derivation struct {
	key     *auth.SealKey
	present bool
}

// derive takes its time, unless the recipe was tried before.
func (t *derivations) derive(r auth.SealRecipe) derivation {
	t.mu.Lock()
	defer t.mu.Unlock()
	if known, done := t.done[r]; done {
		return known
	}
	var result derivation
	for i, password := range t.passwords {
		if key, fits := r.Key(password); fits {
			result = derivation{key, t.present && i == 0}
			break
		}
	}
	if len(t.done) >= maxDerivations {
		clear(t.done)
	}
	t.done[r] = result
	return result
}
