package appdb

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// MaxBatchTouches bounds the touches of a TouchBatch, which holds the state's lock and has at most 176 KiB. It is part
// of the log format.
const MaxBatchTouches = 512

// Touch is a use of a session key that changes nothing but its deadline and the timestamps in its value.
type Touch struct {
	Timers
	Seq        uint64
	LastUseMS  int64 // the recorded one
	AtMS       int64
	Timestamps *fsmpb.TimestampUpdate // nil = the value is unchanged
	Work       keyspace.Work          // of applying Timestamps to a value of the saved size; 0 without them

	usedMS int64 // AtMS, or the recorded use if the command does not renew the TTL
	key    session.KeyHash
	ttlMS  int64
}

// Proto returns the touch for a TouchBatch.
func (t Touch) Proto() *fsmpb.Touch {
	id, key := t.ID, t.key
	return &fsmpb.Touch{Id: id[:], UsedMs: t.usedMS, TtlMs: t.ttlMS, KeyHash: key[:], Timestamps: t.Timestamps}
}

func (o *overlay) newTouch(k *txKey) Touch {
	s := k.session
	t := Touch{
		Timers: s.timers, Seq: s.seq, LastUseMS: s.timer.UsedMS,
		AtMS: o.now, usedMS: o.now, key: k.hash, ttlMS: s.timer.TTLMS,
	}
	switch {
	case !k.renewsSession():
		t.usedMS = s.timer.UsedMS
	case k.ExpireAt != 0 && !k.readRenewsSession():
		t.AtMS = k.ExpireAt - s.timer.TTLMS
		t.usedMS = t.AtMS
	}
	return t
}
