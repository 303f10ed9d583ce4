package sessions

import (
	"context"
	"runtime"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/scan"
)

// A page of hundreds of sessions takes more than 10 ms to copy and encode. Go then preempts its goroutine, so turns do
// not bound how many are runnable. Nor does the limit on a user's requests: a service has none, and can log in any
// number of users.

// A page within both limits takes less than a millisecond.
const (
	smallPageSessions       = 16
	smallPageAttributeBytes = 16 << 10
)

func newLargePageSlots() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(runtime.GOMAXPROCS(0)/2, "long lists")
}

// scanPage is scan.Page, but waits for a slot first if the page is large, or needs more than one step of the scan: a
// filter or cursor can make it examine all sessions. It copies the page only afterwards. Errors: CodeOverloaded.
func (s *ListService) scanPage(
	ctx context.Context, caller *fsm.SessionRecord, r scan.PageRequest,
) (fsm.SessionPage, error) {
	size := s.fsm.MeasurePage(fsm.PageScan{Filter: r.Filter, Newest: r.Newest, FromSeq: r.FromSeq, Limit: r.Limit})
	isSmall := size.IsWhole && size.Sessions <= smallPageSessions && size.AttributeBytes <= smallPageAttributeBytes
	if !isSmall {
		if err := s.awaitEncodingSlot(ctx, caller); err != nil {
			return fsm.SessionPage{}, err
		}
	}
	return scan.Page(ctx, s.fsm, r), nil
}

// awaitEncodingSlot waits until a large page may be encoded; see contract.TakeEncodingSlot. Errors: CodeOverloaded.
func (s *ListService) awaitEncodingSlot(ctx context.Context, caller *fsm.SessionRecord) error {
	err := contract.TakeEncodingSlot(ctx, func() (release func(), err error) {
		return s.largePages.AcquireAsMember(ctx, flowOf(caller), caller.User)
	})
	if err != nil {
		s.core.CountShed(fsm.KeyOwner{Name: caller.User})
	}
	return err
}
