package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// A page of hundreds of sessions takes more than 10 ms to encode. Go then preempts its goroutine, so turns do not bound
// how many are runnable. Nor does the limit on a user's requests, because a service can log in any number of users.

const (
	// smallPageBytes take about a millisecond to encode.
	smallPageBytes = 32 << 10
	// encodedSessionBytes is about the size of a session in JSON, without its user agent and attributes.
	encodedSessionBytes = 512
)

func newLargePageSlots() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(fairqueue.Processors()/2, "long lists")
}

func isLargePage(items []fsm.SessionRecord) bool {
	bytes := 0
	for i := range items {
		bytes += encodedSessionBytes + len(items[i].UserAgent)
		for _, a := range items[i].Attributes {
			bytes += len(a.Name) + len(a.Value)
		}
	}
	return bytes > smallPageBytes
}

// awaitEncodingSlot waits until a large page may be encoded; see contract.TakeEncodingSlot. The users of a service
// share one flow. Errors: CodeOverloaded.
func (s *ListService) awaitEncodingSlot(ctx context.Context, caller *fsm.SessionRecord) error {
	flow := "user " + caller.User
	if caller.Confined {
		flow = "policy " + caller.Policy
	}
	err := contract.TakeEncodingSlot(ctx, func() (release func(), err error) {
		return s.largePages.AcquireAsMember(ctx, flow, caller.User)
	})
	if err != nil {
		s.core.CountShed(fsm.KeyOwner{Name: caller.User})
	}
	return err
}
