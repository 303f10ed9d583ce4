package kv

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/session"
)

// newOwnerSlots limits the values that an application has loaded for updateOwner. A large one waits for its decoding.
func newOwnerSlots() *fairqueue.Semaphore { return fairqueue.NewFlowLimit(2, "changed session values") }

// unparsedKey is a session key whose value apply has built, as for APPEND.
type unparsedKey struct {
	db   int
	name string
}

// updateOwners calls updateOwner for the unparsed keys of the outcomes. Their writes have succeeded already, so it
// leaves failures to the ownerBacklog, and all keys if the budget has no room for the replies.
func (k *authenticatedApp) updateOwners(ctx context.Context, outcomes []fsm.TxOutcome) {
	var keys []unparsedKey
	for i := range outcomes {
		for _, key := range outcomes[i].Unparsed {
			keys = append(keys, unparsedKey{db: int(key.Db), name: string(key.Name)})
		}
	}
	if len(keys) == 0 {
		return
	}
	release, mayWait := k.service.replyBudget.tryReserve(k.name, sizeOfReplies(outcomes...))
	defer release()
	for _, key := range keys {
		if !mayWait {
			k.service.ownerBacklog.add(k, key)
			continue
		}
		err := k.updateOwner(ctx, key)
		k.service.ownerBacklog.retryOrDrop(k, key, err)
	}
}

// updateOwner reads a key, and records the user that its value names. The state machine deletes the key if that user is
// disabled or banned from it.
func (k *authenticatedApp) updateOwner(ctx context.Context, key unparsedKey) error {
	if err := ctx.Err(); err != nil {
		return contract.AsError("update owner", err)
	}
	if _, err := k.awaitLinearizableRead(ctx); err != nil {
		return err
	}
	tx, err := k.planOwnerUpdate(ctx, key)
	if tx == nil {
		return err
	}
	return k.submitUntilDecided(ctx, []*fsmpb.Transaction{tx}, 0)[0].Err
}

// planOwnerUpdate returns nil if the key needs no update.
func (k *authenticatedApp) planOwnerUpdate(ctx context.Context, key unparsedKey) (*fsmpb.Transaction, error) {
	e, err := k.newEncoder(nil)
	if err != nil || e.Profile() == nil {
		return nil, err
	}
	release, err := k.service.ownerSlots.Acquire(ctx, k.name)
	if err != nil {
		return nil, err
	}
	defer release()
	info := k.service.fsm.KeyInfo(k.name, key.db, key.name)
	if !info.IsSession || info.Value == nil {
		return nil, nil
	}
	decoder := k.service.newValueDecoder(ctx, k.name)
	hint, err := e.parseSessionOwner(&decoder, profile.ContentFromValue(info.Value))
	if err != nil || hasOwner(info, hint) {
		return nil, err
	}
	seed, err := k.service.newRandomSeed()
	if err != nil {
		return nil, err
	}
	operations := []*fsmpb.Operation{info.ConvertToSessionOperation(hint)}
	return &fsmpb.Transaction{Operations: operations, Seed: seed, Generation: e.settings.Generation}, nil
}

// isTemporary reports whether updateOwner may succeed later. It is idempotent, so that includes an unknown outcome.
func isTemporary(err error) bool {
	switch session.CodeOf(err) {
	case session.CodeOverloaded, session.CodeNoQuorum, session.CodeUnavailable, session.CodeOutcomeUnknown:
		return true
	}
	return needsRetry(err)
}
