package kv

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/profile"
)

// newOwnerSlots limits the values that an application has loaded for updateOwner. A large one waits for its decoding.
func newOwnerSlots() *fairqueue.Semaphore { return fairqueue.NewFlowLimit(2, "changed session values") }

// updateOwners calls updateOwner for the unparsed keys of the outcomes. If the budget has no room for their replies, it
// does so in the background.
func (k *authenticatedApp) updateOwners(ctx context.Context, outcomes []fsm.TxOutcome) {
	var keys []*fsmpb.KeyName
	for i := range outcomes {
		keys = append(keys, outcomes[i].Unparsed...)
	}
	if len(keys) == 0 {
		return
	}
	release, mayWait := k.service.replyBudget.tryReserve(k.name, sizeOfReplies(outcomes...))
	defer release()
	if mayWait {
		k.updateOwnersOfKeys(ctx, keys)
	} else {
		go k.updateOwnersOfKeys(context.WithoutCancel(ctx), keys)
	}
}

func (k *authenticatedApp) updateOwnersOfKeys(ctx context.Context, keys []*fsmpb.KeyName) {
	ctx, cancel := context.WithTimeout(ctx, k.service.config.RequestTimeout)
	defer cancel()
	for _, key := range keys {
		k.updateOwner(ctx, key)
	}
}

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
	release, err := k.service.ownerSlots.Acquire(ctx, k.name)
	if err != nil {
		return
	}
	defer release()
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
	release()
	k.submitUntilDecided(ctx, batch, 0)
}
