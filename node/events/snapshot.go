package events

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// barrierBytes covers the two log entries of a barrier, which take about 300 bytes on disk.
const barrierBytes = 512

// startWithSnapshot takes a snapshot between two entries and starts the reader at the same point.
func (s *subscriber) startWithSnapshot(ctx context.Context, reason string) error {
	h := s.hub
	release, err := h.snapshotSlots.Acquire(ctx, s.user)
	if err != nil {
		return err
	}
	if !h.log.TakeShare(batching.BarrierFlow(s.user), barrierBytes) {
		release()
		return &session.Error{Code: session.CodeOverloaded, RetryAfter: contract.ElectionRetryAfter, Err: contract.ErrNoSpace,
			Message: "the log is short of space, and the caller's recent subscriptions with state fill its share"}
	}
	err = h.log.RunAtBarrier(ctx, func() {
		var last uint64
		s.snapshot = h.fsm.Snapshot()
		s.reader, last = h.buffer.ReaderAtEnd()
		s.begin, s.history = Offset{Index: last, Position: EndOfEntry}, h.core.LogHistoryID()
	})
	if err != nil {
		release()
		return contract.AsError("take snapshot", err)
	}
	s.releaseSnapshotSlot = release
	if err := s.snapshot.Err(); err != nil {
		s.releaseSnapshot()
		return err
	}
	s.resetReason, s.snapshotDeadline = reason, time.Now().Add(snapshotTimeout)
	return nil
}

func (s *subscriber) releaseSnapshot() {
	if s.snapshot != nil {
		s.snapshot.Release()
		s.snapshot = nil
		s.releaseSnapshotSlot()
	}
}

// nextSnapshotBatch returns the next part of the snapshot.
func (s *subscriber) nextSnapshotBatch() (batch session.EventBatch, err error) {
	if time.Now().After(s.snapshotDeadline) {
		return batch, &session.Error{Code: session.CodeOverloaded,
			Message: "the subscriber was too slow to read the snapshot"}
	}
	at := s.snapshot.Time()
	if s.resetReason != "" {
		batch.Events = append(batch.Events, session.Event{Kind: session.EventReset, Time: at, Reason: s.resetReason})
		s.resetReason = ""
	}
	found, last, done, err := s.snapshot.ActiveSessions(s.slot, snapshotBatchSize)
	if err != nil {
		return session.EventBatch{}, err
	}
	s.slot = last
	for i := range found {
		if e, visible := s.viewer().filter(ToPublicEvent(&found[i])); visible {
			e.Kind, e.Time = session.EventSession, at
			batch.Events = append(batch.Events, e)
		}
	}
	if done {
		s.releaseSnapshot()
	}
	return batch, nil
}
