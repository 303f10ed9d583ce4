package sessions

import (
	"context"
	"iter"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// stepsPerScanSlot keep a slot for some milliseconds. With fewer, a scan on a busy node would mostly wait for slots.
const stepsPerScanSlot = 32

// listSelected iterates over the IDs of the selected sessions that exist at its start. A scan of more than one step
// needs slots, because any number of callers can repeat one that finds nothing. It holds none while it yields. Errors:
// CodeOverloaded, CodeUnavailable if ctx ends.
func (s *RevocationService) listSelected(
	ctx context.Context, caller *fsm.SessionRecord, selections []fsm.Selection,
) iter.Seq2[session.ID, error] {
	return func(yield func(session.ID, error) bool) {
		last := s.fsm.LastSessionSeq()
		for _, selection := range selections {
			scan := s.fsm.NewIDScan(selection, last)
			ids := scan.Step(nil)
			for {
				for _, id := range ids {
					if !yield(id, nil) {
						return
					}
				}
				if scan.Done() {
					break
				}
				var err error
				if ids, err = s.scanInSlot(ctx, caller, scan); err != nil {
					yield(session.ID{}, err)
					return
				}
			}
		}
	}
}

func (s *RevocationService) scanInSlot(
	ctx context.Context, caller *fsm.SessionRecord, scan *fsm.IDScan,
) (ids []session.ID, err error) {
	if ctx.Err() != nil {
		return nil, session.Errorf(session.CodeUnavailable, "listing the sessions exceeded the request timeout")
	}
	release, err := s.scans.AcquireAsMember(ctx, flowOf(caller), caller.User)
	if err != nil {
		s.core.CountShed(fsm.KeyOwner{Name: caller.User})
		return nil, err
	}
	defer release()
	for step := 0; step < stepsPerScanSlot && len(ids) < revokeRoundSize && !scan.Done(); step++ {
		ids = scan.Step(ids)
	}
	return ids, nil
}
