package service

import (
	"context"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/events"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxStates bounds how many followers are told the present state at once: each keeps memory that the sessions
	// changed since have left.
	maxStates = 4
	// statePatience is how long a follower may take for the present state.
	statePatience = 5 * time.Minute
	// sessionsAtOnce are looked at for one batch of the present state.
	sessionsAtOnce = 512
	// followUse is how often an open stream counts as a use of its key.
	followUse = time.Minute
)

// following is what a service has for the followers of events.
type following struct {
	buffer  *events.Buffer
	history uint64        // of the state machine, for the applying goroutine
	places  chan struct{} // holds one for each follower
	states  chan struct{} // holds one for each that is told the present state
}

func newFollowing(c Config, m *fsm.Machine) following {
	f := following{
		buffer: events.New(c.EventBytes), places: make(chan struct{}, c.Followers), states: make(chan struct{}, maxStates),
	}
	f.restored(m.Index(), m.History())
	return f
}

// applied hands an entry's events to the followers. Those of another history have nothing in common with those before.
func (f *following) applied(a *fsm.Applied, history uint64) {
	if history != f.history {
		f.history = history
		f.buffer.Restart(a.Index)
		return
	}
	f.buffer.Entry(a.Index, a.ClockMS, a.Events)
}

func (f *following) restored(index, history uint64) {
	f.history = history
	f.buffer.Restart(index)
}

// follower implements session.EventStream. First it tells the present state, if it has one, and then what its reader
// finds.
type follower struct {
	service *Service
	caller  *principal
	history string
	reader  *events.Reader

	state  *fsm.Snapshot // nil = it is told
	slot   uint32        // of the last session that was looked at
	begin  events.Place  // where the reader began
	begun  bool          // that was said
	reason string        // why the state is told; "" = that was said
	late   time.Time     // when the state must have been told

	beat time.Time // when it is to be said again how far the stream has come
	used time.Time // when the key was used last
}

// Follow implements session.Events.
func (s *Service) Follow(ctx context.Context, c session.Call, o session.Follow) (session.EventStream, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authenticateAs(ctx, c, session.RoleAdmin, session.RoleService)
	if err != nil {
		return nil, err
	}
	if p.verified != nil {
		return nil, session.Invalid("Credentials", "cannot be judged while a stream is open; use a key")
	}
	select {
	case s.following.places <- struct{}{}:
	default:
		return nil, errManyFollowers()
	}
	f := &follower{service: s, caller: p, history: s.core.History(), used: time.Now()}
	if err := f.start(ctx, o); err != nil {
		<-s.following.places
		return nil, err
	}
	return f, nil
}

func errManyFollowers() error {
	return &session.Error{Code: session.CodeOverloaded, RetryAfter: session.ElectionPause,
		Message: "this node has as many followers of events as it may; ask another one"}
}

// start finds where the stream begins. The node has applied all that was acknowledged before the request, so that it
// knows every event that any other node has told.
func (f *follower) start(ctx context.Context, o session.Follow) error {
	if o.After == "" {
		if o.State {
			return f.startWithState(ctx, session.ResetAsked)
		}
		var last uint64
		f.reader, last = f.service.following.buffer.End()
		f.begin = events.Place{Index: last, Position: events.Whole}
		return nil
	}
	history, place, err := events.ParseID(o.After)
	switch {
	case err != nil:
		return session.Invalid("Last-Event-ID", "%v", err)
	case history != f.history:
		return f.startWithState(ctx, session.ResetHistory)
	}
	var kept bool
	if f.reader, kept = f.service.following.buffer.Behind(place); !kept {
		return f.startWithState(ctx, session.ResetNotKept)
	}
	f.begin = place
	return nil
}

// startWithState fixes the state between two entries. The reader begins behind the same entry.
func (f *follower) startWithState(ctx context.Context, reason string) error {
	s := f.service
	select {
	case s.following.states <- struct{}{}:
	case <-ctx.Done():
		return &session.Error{Code: session.CodeOverloaded, RetryAfter: session.ElectionPause,
			Message: "this node is telling the present state to other followers"}
	}
	err := s.log.Between(ctx, func() {
		var last uint64
		f.state = s.fsm.Snapshot()
		f.reader, last = s.following.buffer.End()
		f.begin, f.history = events.Place{Index: last, Position: events.Whole}, s.core.History()
	})
	if err != nil {
		<-s.following.states
		return session.AsError("fix the present state", err)
	}
	f.reason, f.late = reason, time.Now().Add(statePatience)
	return nil
}

// Close implements session.EventStream.
func (f *follower) Close() {
	f.stateTold()
	<-f.service.following.places
}

func (f *follower) stateTold() {
	if f.state != nil {
		f.state.Release()
		f.state = nil
		<-f.service.following.states
	}
}

// Next implements session.EventStream.
func (f *follower) Next(ctx context.Context) (session.EventBatch, error) {
	for {
		if err := f.judge(ctx); err != nil {
			return session.EventBatch{}, err
		}
		if f.state != nil {
			return f.tellState()
		}
		if !f.begun {
			return f.ready(), nil
		}
		batch, more, err := f.read()
		if err != nil || len(batch.Events) > 0 || !batch.At.IsZero() {
			return batch, err
		}
		if more == nil {
			continue // there was something, and not for this follower
		}
		if err := f.wait(ctx, more); err != nil {
			return session.EventBatch{}, err
		}
	}
}

// wait returns when there is more, or something to be said.
func (f *follower) wait(ctx context.Context, more <-chan struct{}) error {
	pause := time.NewTimer(max(time.Until(f.beat), core.FreshnessPoll))
	defer pause.Stop()
	select {
	case <-more:
	case <-pause.C:
	case <-ctx.Done():
		return session.AsError("follow events", ctx.Err())
	}
	return nil
}

// read takes what the reader finds. When it is time, and the node's data is fresh, it says how far that goes.
func (f *follower) read() (batch session.EventBatch, more <-chan struct{}, err error) {
	var at time.Time
	if !time.Now().Before(f.beat) {
		if at, err = f.freshAt(); err != nil {
			return batch, nil, err
		}
	}
	found := f.reader.Next()
	if f.history != f.service.core.History() {
		return batch, nil, &session.Error{Code: session.CodeHistoryMismatch,
			Message: "the cluster was restored, or sessions were moved; ask for the present state"}
	}
	if found.Lost {
		return batch, nil, &session.Error{Code: session.CodeOverloaded,
			Message: "events were dropped that this follower had not taken yet; go on at another node, or ask for the state"}
	}
	for i := range found.Events {
		if e, sees := f.caller.sees(found.Events[i]); sees {
			e.ID = found.Places[i].ID(f.history)
			batch.Events = append(batch.Events, e)
		}
	}
	if found.More != nil && !at.IsZero() {
		batch.At, batch.Through = at, events.Place{Index: found.Through, Position: events.Whole}.ID(f.history)
		f.beat = time.Now().Add(session.EventBeat)
	}
	return batch, found.More, nil
}

// freshAt returns a time before which all that was acknowledged anywhere is applied here; zero while that is too long
// ago to be said. A node that is cut off ends the stream, so that its follower asks another one.
func (f *follower) freshAt() (time.Time, error) {
	point, err := f.service.core.ReadLocal()
	if err != nil || point.Age > core.MinIndexFreshness {
		return time.Time{}, err
	}
	return instant(f.service.core.NowMS()).Add(-point.Age), nil
}

// judge holds the stream to the rules of requests: its key must be good, and the cluster must serve. Once in a while it
// counts as a use.
func (f *follower) judge(ctx context.Context) error {
	s, p := f.service, f.caller
	if err := s.core.CheckOpen(); err != nil {
		return err
	}
	if p.call.Operator {
		return nil
	}
	record, ok := s.sessionOf(p.call.Key)
	if !ok {
		return session.ErrUnauthenticated()
	}
	if p.record = record; !p.has(session.RoleAdmin, session.RoleService) {
		return session.ErrNeedsRole(session.RoleService)
	}
	if time.Since(f.used) < followUse {
		return nil
	}
	f.used = time.Now()
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p.point.TimeMS = s.core.NowMS()
	if err := s.useCaller(ctx, p); session.CodeOf(err) == session.CodeUnauthenticated {
		return err
	}
	return nil // the next use is written, or the key ends
}

// ready says where the stream begins.
func (f *follower) ready() session.EventBatch {
	f.begun = true
	return session.EventBatch{Events: []session.Event{
		{Kind: session.EventReady, ID: f.begin.ID(f.history), Time: instant(f.service.core.NowMS())},
	}}
}

// tellState tells some of the present state.
func (f *follower) tellState() (batch session.EventBatch, err error) {
	if time.Now().After(f.late) {
		return batch, &session.Error{Code: session.CodeOverloaded,
			Message: "the follower was too slow for the present state"}
	}
	at := instant(f.state.ClockMS())
	if f.reason != "" {
		batch.Events = append(batch.Events, session.Event{Kind: session.EventReset, Time: at, Reason: f.reason})
		f.reason = ""
	}
	found, last, done := f.state.Living(f.slot, sessionsAtOnce)
	f.slot = last
	for i := range found {
		if e, sees := f.caller.sees(events.Describe(&found[i])); sees {
			e.Kind, e.Time = session.EventSession, at
			batch.Events = append(batch.Events, e)
		}
	}
	if done {
		f.stateTold()
	}
	return batch, nil
}

// sees gives what the caller may know of an event. A service knows of the sessions that it may check.
func (p *principal) sees(e session.Event) (session.Event, bool) {
	if e.Application == "" && session.IsVisitor(e.User) {
		e.User = ""
	}
	if p.has(session.RoleAdmin) {
		return e, true
	}
	of := e.Application
	if of == "" && session.IsPerson(e.User) { // it concerns all sessions of an application's user
		of, _, _ = strings.Cut(e.User, session.PeopleMark)
	}
	if of != "" && of != p.record.User {
		return e, false
	}
	e.ClientAddress, e.UserAgent = session.Event{}.ClientAddress, ""
	return e, true
}

var _ session.EventStream = (*follower)(nil)
