package storelog

import (
	"context"
	"errors"
	"time"
)

// claimRenewalInterval leaves time for a second attempt within claimSilenceLimit.
const claimRenewalInterval = 3 * time.Second

var errClaimLost = errors.New("the claim for the snapshot has ended")

// claimRenewingStore keeps the claim of a snapshot whose parts it stores. Heartbeats do not suffice, because they wait
// for apply, which can wait for that snapshot.
type claimRenewingStore struct {
	Store
	log       *Log
	id        string // of the snapshot
	renewedAt time.Time
}

func newClaimRenewingStore(l *Log, id string) *claimRenewingStore {
	return &claimRenewingStore{Store: l.store, log: l, id: id, renewedAt: time.Now()}
}

// Put returns errClaimLost once the snapshot can no longer be published.
func (s *claimRenewingStore) Put(
	ctx context.Context, name string, value []byte, expectedVersion string, options ...WriteOption,
) (version string, err error) {
	if time.Since(s.renewedAt) >= claimRenewalInterval {
		err := s.log.renewSnapshotClaim(ctx, s.id)
		if errors.Is(err, errClaimLost) { // after any other error, the claim may last until the next attempt
			return "", err
		}
		s.renewedAt = time.Now()
	}
	return s.Store.Put(ctx, name, value, expectedVersion, options...)
}

// renewSnapshotClaim takes neither Log.writing nor Log.applying, so it competes for the head as another server would.
func (l *Log) renewSnapshotClaim(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, claimRenewalInterval)
	defer cancel()
	priority := newHeadPriority(l.store)
	priority.begin(ctx)
	defer priority.end(l.ctx)
	for ctx.Err() == nil {
		h, err := l.readHead(ctx)
		if err != nil {
			return err
		}
		if h.Writing.ID != id {
			return errClaimLost
		}
		next := h.cloneForUpdate()
		next.Writing.SinceMS = l.clock.nowMS()
		next.refreshServerRegistration(l.self, next.Writing.SinceMS)
		if err := l.putHead(ctx, next, h.version); !errors.Is(err, ErrChanged) {
			return err
		}
		priority.lost(ctx)
	}
	return ctx.Err()
}

// releaseSnapshotClaim lets another server try after a failed upload. If it fails, this server tries again.
func (l *Log) releaseSnapshotClaim(ctx context.Context, id string) {
	_, _ = l.updateHead(ctx, func(next *logHead) bool {
		if next.Writing.ID != id {
			return false
		}
		next.Writing = snapshotClaim{}
		return true
	})
}
