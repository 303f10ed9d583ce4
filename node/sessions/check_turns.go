package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/access"
)

const (
	// cheapCheckBytes is the size of attributes up to which a check takes no turn.
	cheapCheckBytes = 1 << 10
	// decryptionBytes is added to the size of a sealed attribute, whose key must be derived first.
	decryptionBytes = 256
	// checkTurnsPerSlice suits checks of up to a millisecond; see fairqueue.NewTurns.
	checkTurnsPerSlice = 16
)

func newCheckTurns() *fairqueue.Turns {
	return fairqueue.NewTurns(checkTurnsPerSlice, "checks of this caller")
}

// awaitTurns precedes the decryption and encoding of a session's attributes, if they are large. One read index can
// release thousands of checks at once. Errors: CodeOverloaded.
func (s *CheckService) awaitTurns(ctx context.Context, t *access.Target) error {
	size := 0
	for _, a := range t.Session().Attributes {
		size += len(a.Name) + len(a.Value)
		if _, _, isSealed := fsm.SplitSealedValue(a.Value); isSealed && t.MayReadSealed() {
			size += decryptionBytes
		}
	}
	if size <= cheapCheckBytes {
		return nil
	}
	caller := t.Caller().Session()
	err := fairqueue.TakeTurnsFor(size, func() error {
		return s.turns.TakeAsMember(ctx, flowOf(caller), t.Session().User, s.yield)
	})
	if err != nil {
		s.core.CountShed(fsm.KeyOwner{Name: caller.User})
	}
	return err
}

// flowOf returns the flow of a caller's expensive reads. A service can log in any number of users, so those of one
// policy's services share a flow.
func flowOf(caller *fsm.SessionRecord) string {
	if caller.Confined {
		return "policy " + caller.Policy
	}
	return "user " + caller.User
}
