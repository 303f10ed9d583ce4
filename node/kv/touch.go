package kv

import (
	"slices"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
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
func (s *Service) queueTouches(d fsm.DryRunResult) bool {
	for _, t := range d.Touches {
		mode := touchMode(t)
		if mode == core.TouchAsync && !s.core.QueueTouch(t.Proto()) {
			s.core.CountTouch(core.TouchSync)
			return false
		}
		s.core.CountTouch(mode)
	}
	return true
}

// isPureTouch reports whether a transaction that does not need the log touches one session key and returns no data.
func isPureTouch(tx *fsmpb.Transaction, d fsm.DryRunResult) bool {
	if len(tx.Operations) != 1 || len(tx.Watches) > 0 || len(d.Touches) != 1 {
		return false
	}
	switch tx.Operations[0].Name {
	case "expire", "pexpire", "expireat", "pexpireat":
		return true
	case "set", "setex", "psetex":
		return d.Replies[0].Kind == keyspace.OK().Kind // not with the option GET
	case "hset", "hmset":
		return true
	}
	return false
}

// noteWrite records the index of an acknowledged write, which a follower may not have applied yet.
func (s *Service) noteWrite(index uint64) {
	for last := s.lastWrite.Load(); last < index && !s.lastWrite.CompareAndSwap(last, index); {
		last = s.lastWrite.Load()
	}
}

const (
	// recentReadMS is how long a pure touch may rest on a read. Most pages take less time to render.
	recentReadMS = 1000
	// recentReadSlots bounds recentReads. A collision costs one read index.
	recentReadSlots = 1 << 14
)

// recentReads remembers which session keys this node has read linearizably, and when. It belongs to the node because a
// connection pool may send the read and the touch over different connections. The zero value is ready.
type recentReads struct {
	mu    sync.Mutex
	slots [recentReadSlots]recentRead
}

type recentRead struct {
	seq  uint64 // of the session
	atMS int64  // the log's time
}

func (r *recentReads) add(loaded []*fsmpb.LoadedSession, nowMS int64) {
	for _, l := range loaded {
		r.mu.Lock()
		r.slots[l.Seq%recentReadSlots] = recentRead{l.Seq, nowMS}
		r.mu.Unlock()
	}
}

func (r *recentReads) has(seq uint64, nowMS int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	read := r.slots[seq%recentReadSlots]
	return read.seq == seq && nowMS-read.atMS <= recentReadMS
}
