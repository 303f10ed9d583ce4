package service

import (
	"context"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/events"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxSnapshotStreams bounds the subscribers that receive a snapshot concurrently. Each one pins the old copies of the
	// sessions modified since it started.
	maxSnapshotStreams = 4
	// snapshotTimeout is how long a subscriber may take to read the snapshot.
	snapshotTimeout = 5 * time.Minute
	// snapshotBatchSize is the number of sessions scanned for one batch of the snapshot.
	snapshotBatchSize = 512
	// streamTouchInterval is how often an open stream counts as a use of its key.
	streamTouchInterval = time.Minute
)

// sessionEventHub is the state shared by all event subscribers.
type sessionEventHub struct {
	buffer        *events.Buffer
	history       uint64        // the state machine's restore counter; owned by the apply goroutine
	slots         chan struct{} // semaphore for subscribers
	snapshotSlots chan struct{} // semaphore for subscribers that are receiving a snapshot
}

func newSessionEventHub(c Config, m *fsm.Machine) sessionEventHub {
	f := sessionEventHub{
		buffer: events.New(c.EventBytes), slots: make(chan struct{}, c.MaxSubscribers), snapshotSlots: make(chan struct{},
			maxSnapshotStreams),
	}
	f.onRestore(m.Index(), m.RestoreGeneration())
	return f
}

// onApply publishes a log entry's events. It resets the buffer if history, the restore counter, has changed.
func (f *sessionEventHub) onApply(a *fsm.ApplyResult, history uint64) {
	if history != f.history {
		f.history = history
		f.buffer.Reset(a.Index)
		return
	}
	f.buffer.AppendEntry(a.Index, a.ClockMS, a.Events)
}

func (f *sessionEventHub) onRestore(index, history uint64) {
	f.history = history
	f.buffer.Reset(index)
}

// subscriber implements session.EventStream. It sends the snapshot, if it has one, and then the events from its reader.
type subscriber struct {
	service *Service
	caller  *principal
	history string
	reader  *events.Reader

	state            *fsm.Snapshot // nil once it is sent
	slot             uint32        // of the last scanned session
	begin            events.Offset // where the reader started
	readySent        bool          // the ready event was sent
	resetReason      string        // why the snapshot is sent; "" once the reset event is sent
	snapshotDeadline time.Time

	nextHeartbeat time.Time // when to report the stream's position next
	lastTouch     time.Time // of the caller's key
}

// Subscribe opens an event stream, which the caller must close. The stream resumes after o.After, or starts with a
// snapshot of the active sessions if o.State is set or that position is no longer available. It requires a key with
// ScopeRead or ScopeActForUsers; the latter hides client addresses, user agents and other policies. The call
// counts as a use of the key, and so does every minute that the stream stays open. CodeOverloaded: this node has
// Config.MaxSubscribers streams open.
func (s *Service) Subscribe(
	ctx context.Context, c contract.Call, o session.SubscribeOptions,
) (session.EventStream, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authenticateAs(ctx, c, contract.ScopeSession)
	if err == nil {
		err = p.requireEventAccess()
	}
	if err != nil {
		return nil, err
	}
	if p.verified != nil {
		return nil, session.Invalid("Credentials", "cannot be rechecked while a stream is open; use a key")
	}
	select {
	case s.subscriptions.slots <- struct{}{}:
	default:
		return nil, errTooManySubscribers()
	}
	f := &subscriber{service: s, caller: p, history: s.core.LogHistoryID(), lastTouch: time.Now()}
	if err := f.start(ctx, o); err != nil {
		<-s.subscriptions.slots
		return nil, err
	}
	return f, nil
}

func errTooManySubscribers() error {
	return &session.Error{Code: session.CodeOverloaded, RetryAfter: contract.ElectionRetryAfter,
		Message: "this node has too many event subscribers; retry on another one"}
}

// start sets the position at which the event stream begins. This node has applied everything acknowledged before the
// request, so it has every event that any other node may have sent to the client.
func (f *subscriber) start(ctx context.Context, o session.SubscribeOptions) error {
	if o.After == "" {
		if o.State {
			return f.startWithSnapshot(ctx, session.ResetRequested)
		}
		var last uint64
		f.reader, last = f.service.subscriptions.buffer.ReaderAtEnd()
		f.begin = events.Offset{Index: last, Position: events.EndOfEntry}
		return nil
	}
	history, position, err := events.ParseEventID(o.After)
	switch {
	case err != nil:
		return session.Invalid("Last-Event-ID", "%v", err)
	case history != f.history:
		return f.startWithSnapshot(ctx, session.ResetHistory)
	}
	var kept bool
	if f.reader, kept = f.service.subscriptions.buffer.ReaderAfter(position); !kept {
		return f.startWithSnapshot(ctx, session.ResetNotKept)
	}
	f.begin = position
	return nil
}

// startWithSnapshot takes a snapshot between two entries and starts the reader at the same point.
func (f *subscriber) startWithSnapshot(ctx context.Context, reason string) error {
	s := f.service
	select {
	case s.subscriptions.snapshotSlots <- struct{}{}:
	case <-ctx.Done():
		return &session.Error{Code: session.CodeOverloaded, RetryAfter: contract.ElectionRetryAfter,
			Message: "this node is sending snapshots to too many other subscribers"}
	}
	err := s.log.RunAtBarrier(ctx, func() {
		var last uint64
		f.state = s.fsm.Snapshot()
		f.reader, last = s.subscriptions.buffer.ReaderAtEnd()
		f.begin, f.history = events.Offset{Index: last, Position: events.EndOfEntry}, s.core.LogHistoryID()
	})
	if err != nil {
		<-s.subscriptions.snapshotSlots
		return contract.AsError("take snapshot", err)
	}
	f.resetReason, f.snapshotDeadline = reason, time.Now().Add(snapshotTimeout)
	return nil
}

// Close implements session.EventStream.
func (f *subscriber) Close() {
	f.releaseSnapshot()
	<-f.service.subscriptions.slots
}

func (f *subscriber) releaseSnapshot() {
	if f.state != nil {
		f.state.Release()
		f.state = nil
		<-f.service.subscriptions.snapshotSlots
	}
}

// Next implements session.EventStream.
func (f *subscriber) Next(ctx context.Context) (session.EventBatch, error) {
	for {
		if err := f.authorize(ctx); err != nil {
			return session.EventBatch{}, err
		}
		if f.state != nil {
			return f.nextSnapshotBatch()
		}
		if !f.readySent {
			return f.streamReadyEvent(), nil
		}
		batch, more, err := f.readEvents()
		if err != nil || len(batch.Events) > 0 || !batch.At.IsZero() {
			return batch, err
		}
		if more == nil {
			continue // no event was visible to this subscriber
		}
		if err := f.awaitEvents(ctx, more); err != nil {
			return session.EventBatch{}, err
		}
	}
}

// awaitEvents returns when there are new events or a heartbeat is due.
func (f *subscriber) awaitEvents(ctx context.Context, more <-chan struct{}) error {
	pause := time.NewTimer(max(time.Until(f.nextHeartbeat), core.FreshnessPoll))
	defer pause.Stop()
	select {
	case <-more:
	case <-pause.C:
	case <-ctx.Done():
		return contract.AsError("wait for events", ctx.Err())
	}
	return nil
}

// readEvents returns the reader's next events. If a heartbeat is due and the node's data is fresh, it adds the stream's
// position.
func (f *subscriber) readEvents() (batch session.EventBatch, more <-chan struct{}, err error) {
	var at time.Time
	if !time.Now().Before(f.nextHeartbeat) {
		if at, err = f.lastUpToDateTime(); err != nil {
			return batch, nil, err
		}
	}
	found := f.reader.Next()
	if f.history != f.service.core.LogHistoryID() {
		return batch, nil, &session.Error{Code: session.CodeHistoryMismatch,
			Message: "the cluster was restored or migrated; subscribe again with a snapshot"}
	}
	if found.Lost {
		return batch, nil, &session.Error{Code: session.CodeOverloaded,
			Message: "the subscriber was too slow and events were dropped; resume at another node or request a snapshot"}
	}
	for i := range found.Events {
		if e, visible := f.filterEvent(found.Events[i]); visible {
			e.ID = found.Offsets[i].EventID(f.history)
			batch.Events = append(batch.Events, e)
		}
	}
	if found.More != nil && !at.IsZero() {
		batch.At, batch.Through = at, events.Offset{Index: found.Through, Position: events.EndOfEntry}.EventID(f.history)
		f.nextHeartbeat = time.Now().Add(session.EventHeartbeat)
	}
	return batch, found.More, nil
}

// lastUpToDateTime returns a time before which every acknowledged write is applied here, or zero if the data is too old
// for a heartbeat. On a partitioned node it fails, which closes the stream so that the subscriber reconnects elsewhere.
func (f *subscriber) lastUpToDateTime() (time.Time, error) {
	point, err := f.service.core.LocalReadPoint()
	if err != nil || point.Age > core.MinIndexFreshness {
		return time.Time{}, err
	}
	return timeFromMS(f.service.core.NowMS()).Add(-point.Age), nil
}

// authorize repeats, for an open stream, the checks of a normal request: the key must be valid and the cluster must be
// serving. It periodically touches the key.
func (f *subscriber) authorize(ctx context.Context) error {
	s, p := f.service, f.caller
	if err := s.core.CheckNotMigrating(); err != nil {
		return err
	}
	if p.call.Operator {
		return nil
	}
	record, ok := s.sessionByKey(p.call.Key)
	if !ok {
		return session.ErrUnauthenticated()
	}
	p.record = record
	if err := p.requireEventAccess(); err != nil {
		return err
	}
	if time.Since(f.lastTouch) < streamTouchInterval {
		return nil
	}
	f.lastTouch = time.Now()
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p.point.TimeMS = s.core.NowMS()
	if err := s.touchCallerSession(ctx, p); session.CodeOf(err) == session.CodeUnauthenticated {
		return err
	}
	return nil // ignore other errors: a later touch succeeds, or the key expires
}

// streamReadyEvent returns the event that reports where the stream starts.
func (f *subscriber) streamReadyEvent() session.EventBatch {
	f.readySent = true
	return session.EventBatch{Events: []session.Event{
		{Kind: session.EventReady, ID: f.begin.EventID(f.history), Time: timeFromMS(f.service.core.NowMS())},
	}}
}

// nextSnapshotBatch returns the next part of the snapshot.
func (f *subscriber) nextSnapshotBatch() (batch session.EventBatch, err error) {
	if time.Now().After(f.snapshotDeadline) {
		return batch, &session.Error{Code: session.CodeOverloaded,
			Message: "the subscriber was too slow to read the snapshot"}
	}
	at := timeFromMS(f.state.ClockMS())
	if f.resetReason != "" {
		batch.Events = append(batch.Events, session.Event{Kind: session.EventReset, Time: at, Reason: f.resetReason})
		f.resetReason = ""
	}
	found, last, done := f.state.ActiveSessions(f.slot, snapshotBatchSize)
	f.slot = last
	for i := range found {
		if e, visible := f.filterEvent(events.ToPublicEvent(&found[i])); visible {
			e.Kind, e.Time = session.EventSession, at
			batch.Events = append(batch.Events, e)
		}
	}
	if done {
		f.releaseSnapshot()
	}
	return batch, nil
}

func (p *principal) requireEventAccess() error {
	if p.has(contract.ScopeRead) {
		return nil
	}
	return p.require(contract.ScopeActForUsers)
}

// filterEvent returns the part of an event that the caller may see. A service sees only the sessions that it may check.
func (f *subscriber) filterEvent(e session.Event) (session.Event, bool) {
	p := f.caller
	if e.Application == "" && username.IsAnonymousOwner(e.User) {
		e.User = ""
	}
	if p.has(contract.ScopeRead) {
		return e, true
	}
	if e.Policy != "" && !f.service.fsm.MayActUnderPolicy(p.hash, e.Policy) {
		return e, false
	}
	application := e.Application
	if application == "" && username.IsAppUser(e.User) { // the event concerns all sessions of an application user
		application, _, _ = strings.Cut(e.User, username.RealmSeparator)
	}
	if application != "" && application != p.record.User {
		return e, false
	}
	e.ClientAddress, e.UserAgent = session.Event{}.ClientAddress, ""
	return e, true
}

var _ session.EventStream = (*subscriber)(nil)
