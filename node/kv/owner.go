package kv

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/profile"
)

// updateOwner reads a session key whose value apply has built, and records the user that it names. The state machine
// deletes the key if that user is disabled or banned from it. The client's write has succeeded already, so a failure
// only leaves the key's owner as it is.
func (k *authenticatedApp) updateOwner(ctx context.Context, key *fsmpb.KeyName) {
	if _, err := k.awaitLinearizableRead(ctx); err != nil {
		return
	}
	e, err := k.newEncoder(nil)
	if err != nil || e.Profile() == nil {
		return
	}
	info := k.service.fsm.KeyInfo(k.name, int(key.Db), string(key.Name))
	if !info.IsSession || info.Value == nil {
		return
	}
	decoder := k.service.newValueDecoder(ctx, k.name)
	hint, err := e.parseSessionOwner(&decoder, profile.ContentFromValue(info.Value))
	if err != nil || hasOwner(info, hint) {
		return
	}
	seed, err := k.service.newRandomSeed()
	if err != nil {
		return
	}
	batch := []*fsmpb.Transaction{{
		Operations: []*fsmpb.Operation{info.ConvertToSessionOperation(hint)}, Seed: seed, Generation: e.settings.Generation,
	}}
	k.submitUntilDecided(ctx, batch, 0)
}
