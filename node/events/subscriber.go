package events

import (
	"cmp"
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// subscriber implements session.EventStream. It sends the snapshot, if it has one, and then the events from its reader.
type subscriber struct {
	hub     *Hub
	user    string // the caller's name when the stream began
	caller  *access.Principal
	history string
	reader  *Reader

	snapshot            fsm.Snapshot // nil once it is sent
	slot                uint32       // of the last scanned session
	begin               Offset       // where the reader started
	readySent           bool         // the ready event was sent
	resetReason         string       // why the snapshot is sent; "" once the reset event is sent
	releaseSnapshotSlot func()
	snapshotDeadline    time.Time

	nextHeartbeat time.Time // when to report the stream's position next
	lastTouch     time.Time // of the caller's key
}

// start sets the position at which the event stream begins. This node has applied everything acknowledged before the
// request, so it has every event that any other node may have sent to the client.
func (s *subscriber) start(ctx context.Context, o session.SubscribeOptions) error {
	if o.After == "" {
		if o.State {
			return s.startWithSnapshot(ctx, session.ResetRequested)
		}
		var last uint64
		s.reader, last = s.hub.buffer.ReaderAtEnd()
		s.begin = Offset{Index: last, Position: EndOfEntry}
		return nil
	}
	history, position, err := ParseEventID(o.After)
	switch {
	case err != nil:
		return session.Invalid("Last-Event-ID", "%v", err)
	case history != s.history:
		return s.startWithSnapshot(ctx, session.ResetHistory)
	}
	var kept bool
	if s.reader, kept = s.hub.buffer.ReaderAfter(position); !kept {
		return s.startWithSnapshot(ctx, session.ResetNotKept)
	}
	s.begin = position
	return nil
}

// Close implements session.EventStream.
func (s *subscriber) Close() {
	s.releaseSnapshot()
	s.hub.slots.release(s.user)
}

// Next implements session.EventStream.
func (s *subscriber) Next(ctx context.Context) (session.EventBatch, error) {
	for {
		batch, more, err := s.decodeNextBatch(ctx)
		if err == nil {
			err = s.touchKeyIfDue(ctx)
		}
		if err != nil {
			return session.EventBatch{}, err
		}
		if len(batch.Events) > 0 || !batch.At.IsZero() {
			return batch, nil
		}
		if more != nil { // otherwise no event of the batch was visible to this subscriber
			s.awaitEvents(ctx, more)
		}
		if ctx.Err() != nil {
			return session.EventBatch{}, contract.AsError("wait for events", ctx.Err())
		}
	}
}

// decodeNextBatch returns the visible part of the next batch, which may be empty. more is set if there was nothing to
// read, and is closed when there is.
//
// A subscriber that sees none of the events never waits for its client. So all streams share half of the processors
// here, and their users take turns.
func (s *subscriber) decodeNextBatch(ctx context.Context) (_ session.EventBatch, more <-chan struct{}, _ error) {
	release, err := s.hub.decodeSlots.AcquireAsMember(ctx, "streams", s.user)
	if err != nil {
		return session.EventBatch{}, nil, contract.AsError("wait for events", cmp.Or(ctx.Err(), err))
	}
	defer release()
	if err := s.authorize(); err != nil { // after the wait, or a revoked key would get later events
		return session.EventBatch{}, nil, err
	}
	switch {
	case s.snapshot != nil:
		batch, err := s.nextSnapshotBatch()
		return batch, nil, err
	case !s.readySent:
		return s.readyEvent(), nil, nil
	}
	return s.readEvents()
}

// awaitEvents returns when there are new events, a heartbeat is due, or ctx is done.
func (s *subscriber) awaitEvents(ctx context.Context, more <-chan struct{}) {
	pause := time.NewTimer(max(time.Until(s.nextHeartbeat), core.FreshnessPoll))
	defer pause.Stop()
	select {
	case <-more:
	case <-pause.C:
	case <-ctx.Done():
	}
}

// readEvents returns the reader's next events. If a heartbeat is due and the node's data is fresh, it adds the stream's
// position.
func (s *subscriber) readEvents() (batch session.EventBatch, more <-chan struct{}, err error) {
	var at time.Time
	if !time.Now().Before(s.nextHeartbeat) {
		if at, err = s.lastUpToDateTime(); err != nil {
			return batch, nil, err
		}
	}
	found := s.reader.Next()
	if s.history != s.hub.core.LogHistoryID() {
		return batch, nil, &session.Error{Code: session.CodeHistoryMismatch,
			Message: "the cluster was restored or migrated; subscribe again with a snapshot"}
	}
	if found.Lost {
		return batch, nil, &session.Error{Code: session.CodeOverloaded,
			Message: "the subscriber was too slow and events were dropped; resume at another node or request a snapshot"}
	}
	for i := range found.Events {
		if e, visible := s.viewer().filter(found.Events[i]); visible {
			e.ID = found.Offsets[i].EventID(s.history)
			batch.Events = append(batch.Events, e)
		}
	}
	if found.More != nil && !at.IsZero() {
		batch.At, batch.Through = at, Offset{Index: found.Through, Position: EndOfEntry}.EventID(s.history)
		s.nextHeartbeat = time.Now().Add(session.EventHeartbeat)
	}
	return batch, found.More, nil
}

// lastUpToDateTime returns a time before which every acknowledged write is applied here, or zero if the data is too old
// for a heartbeat. On a partitioned node it fails, which closes the stream so that the subscriber reconnects elsewhere.
func (s *subscriber) lastUpToDateTime() (time.Time, error) {
	point, err := s.hub.core.LocalReadPoint()
	if err != nil || point.Age > core.MinIndexFreshness {
		return time.Time{}, err
	}
	return s.hub.core.WallTime(s.hub.core.NowMS()).Add(-point.Age), nil
}

// authorize repeats, for an open stream, the checks of a normal request: the key must be valid and the cluster must be
// serving.
func (s *subscriber) authorize() error {
	h, p := s.hub, s.caller
	if err := h.core.CheckNotMigrating(); err != nil {
		return err
	}
	if err := h.authorizer.Refresh(p); err != nil {
		return err
	}
	return requireEventAccess(p)
}

// touchKeyIfDue counts the open stream as a use of its key.
func (s *subscriber) touchKeyIfDue(ctx context.Context) error {
	h, p := s.hub, s.caller
	if time.Since(s.lastTouch) < streamTouchInterval {
		return nil
	}
	s.lastTouch = time.Now()
	ctx, cancel := h.core.WithTimeout(ctx)
	defer cancel()
	if err := h.authorizer.TouchCaller(ctx, p); session.CodeOf(err) == session.CodeUnauthenticated {
		return err
	}
	return nil // ignore other errors: a later touch succeeds, or the key expires
}

// readyEvent returns the event that reports where the stream starts.
func (s *subscriber) readyEvent() session.EventBatch {
	s.readySent = true
	return session.EventBatch{Events: []session.Event{
		{Kind: session.EventReady, ID: s.begin.EventID(s.history), Time: s.hub.core.WallTime(s.hub.core.NowMS())},
	}}
}
