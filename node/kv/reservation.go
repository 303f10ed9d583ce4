package kv

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// abandonReservation releases the keys of a transaction that will not be retried. Otherwise their writers would wait
// until the reservation expires, as they still do if the release fails. It does not block, and ignores ticket 0.
func (k *authenticatedApp) abandonReservation(ticket uint64) {
	if ticket == 0 {
		return
	}
	go func() {
		ctx, cancel := k.service.core.WithTimeout(context.Background())
		defer cancel()
		// An empty transaction uses the share of the application's deletions, so it passes a backlog of writes.
		_, _, _ = k.submitPlanned(ctx, plannedCommand{transactions: []*fsmpb.Transaction{{}}}, ticket)
	}()
}
