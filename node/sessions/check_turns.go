package sessions

import (
	"context"
	"runtime"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

const (
	// cheapCheckBytes is the size of attributes up to which a check takes no turn.
	cheapCheckBytes = 1 << 10
	// checkTurns is the number of turns of each processor, of which one user gets half.
	checkTurns = 16
)

func newCheckTurns() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(checkTurns*runtime.GOMAXPROCS(0), "checks of this user")
}

// awaitTurn precedes the decryption and encoding of a session's attributes, if they are large. One read index can
// release thousands of checks at once. Errors: CodeOverloaded.
func (s *CheckService) awaitTurn(ctx context.Context, r *fsm.SessionRecord) error {
	size := 0
	for _, a := range r.Attributes {
		size += len(a.Name) + len(a.Value)
	}
	if size <= cheapCheckBytes {
		return nil
	}
	err := s.turns.TakeTurn(ctx, r.User, s.yield)
	if err != nil {
		s.core.CountShed(fsm.KeyOwner{Name: r.User})
	}
	return err
}
