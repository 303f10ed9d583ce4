package kv

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/core"
)

func touchMode(t fsm.SessionTouch) core.TouchMode {
	timers := fsm.SessionRecord{ // a session key stores no separate activity
		LastUseMS: t.LastUseMS, LastActivityMS: t.LastUseMS,
		IdleMS: t.IdleMS, InactivityMS: t.InactivityMS, WindowMS: t.WindowMS,
	}
	if t.Timestamps != nil {
		return core.RequiredTimestampMode(timers, t.AtMS)
	}
	return core.RequiredTouchMode(timers, t.AtMS, false)
}

// deferRewrite turns a save that only advances the profile's timestamps into a touch.
func (k *authenticatedApp) deferRewrite(d *fsm.DryRunResult) {
	e, err := k.newEncoder(nil)
	if err != nil {
		return // the log reports it
	}
	var changes []*fsmpb.TimestampChange
	for _, c := range e.TimestampChanges(d.Rewrite.Field, d.Rewrite.Old, d.Rewrite.New) {
		changes = append(changes, &fsmpb.TimestampChange{Offset: uint32(c.Offset), Old: []byte(c.Old), New: []byte(c.New)})
	}
	if changes != nil {
		d.DeferRewrite(changes)
	}
}

// needsReplication reports whether a transaction changes data or has a synchronous touch.
func (s *Service) needsReplication(d fsm.DryRunResult) bool {
	isSync := func(t fsm.SessionTouch) bool { return touchMode(t) == core.TouchSync }
	if !d.NeedsLog && slices.ContainsFunc(d.Touches, isSync) {
		s.core.CountTouch(core.TouchSync)
		return true
	}
	return d.NeedsLog
}

// queueTouches queues the touches of a transaction that does not need the log. It returns false if the queue rejects
// one; the transaction must then go through the log.
func (k *authenticatedApp) queueTouches(d fsm.DryRunResult) bool {
	s, caller := k.service, batching.TouchFlow(k.owner(), "")
	for _, t := range d.Touches {
		mode := touchMode(t)
		if mode == core.TouchAsync && !s.core.QueueTouch(asyncTouch(t, caller)) {
			s.core.CountTouch(core.TouchSync)
			return false
		}
		s.core.CountTouch(mode)
	}
	for _, access := range d.Accesses {
		s.core.QueueTouch(core.AsyncTouch{Touch: access, Caller: caller}) // if it is dropped, the next read repeats it
	}
	return true
}

func asyncTouch(t fsm.SessionTouch, caller batching.Flow) core.AsyncTouch {
	return core.AsyncTouch{Touch: t.Proto(), Caller: caller, Work: t.Work.Duration()}
}
