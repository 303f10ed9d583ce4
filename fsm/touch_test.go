package fsm_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func touchBatch(touches ...*fsmpb.Touch) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_TouchBatch{TouchBatch: &fsmpb.TouchBatch{Touches: touches}}}
}

func touchAt(n int, usedMS int64) *fsmpb.Touch {
	return &fsmpb.Touch{Id: bytesOf(idOf(n)), UsedMs: usedMS}
}

func TestTouchBatch_AdvancesActiveSessionsOnly(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 10_000, 0, 200)))
	for n := 1; n <= 4; n++ {
		l.must(create(trustedLogin(n, "ann")))
	}
	l.must(revokeKey(3))
	l.clock = start + 5000
	l.must(touchBatch(touchAt(3, start+4000), touchAt(1, start+4000), touchAt(1, start+3000), touchAt(2, start+99_000)))
	l.wantLive(3, false)
	l.clock = start + 10_200
	l.must(touchBatch(touchAt(4, start+4000)))
	l.wantLive(4, false)
	l.endsAt(1, start+4000+10_200, fsm.CauseIdle)
	l.endsAt(2, start+5000+10_200, fsm.CauseIdle)
}

// The removal budget leaves the second session stored after its deadline.
func TestTouchBatch_DoesNotReviveSessionAwaitingRemoval(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 10_000, 0, 200)))
	l.must(create(trustedLogin(1, "ann")))
	l.must(create(trustedLogin(2, "ann")))
	l.clock, l.ends = start+10_200, 1
	l.must(touchBatch(touchAt(1, start+4000), touchAt(2, start+4000)))
	l.wantLive(1, false)
	l.wantLive(2, false)
}

func TestTouchBatch_KeepsTickleFromBeforeNoTickle(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	l.clock = start + 5000
	l.must(with(timers("default", 10_000, 0, 200), func(p *fsmpb.PutPolicy) { p.NoTickle = ptr(true) }))
	l.must(touchBatch(&fsmpb.Touch{Id: bytesOf(idOf(1)), UsedMs: start + 4000, Tickle: true}))
	l.endsAt(1, start+4000+10_200, fsm.CauseIdle)
}

func TestTouchBatch_RejectsMalformedBatchAsAWhole(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	l.clock = start + 5000
	valid := touchAt(1, l.clock)
	for _, rest := range [][]*fsmpb.Touch{
		{{Id: []byte("short"), UsedMs: start}},
		{touchAt(1, 0)},
		{{Id: valid.Id, UsedMs: start, KeyHash: []byte("short")}},
		slices.Repeat([]*fsmpb.Touch{valid}, fsm.MaxBatchTouches),
	} {
		l.wantCode(touchBatch(append([]*fsmpb.Touch{valid}, rest...)...), session.CodeInvalid)
	}
	if r, _ := l.m.SessionByKey(keyOf(1)); r.LastUseMS != start {
		t.Errorf("the last use moved by %d ms", r.LastUseMS-start)
	}
}

func TestTouchBatch_HasBoundedSize(t *testing.T) {
	t.Parallel()
	largest := &fsmpb.Touch{
		Id: bytesOf(idOf(1)), UsedMs: fsm.MaxClockMS, Tickle: true, TtlMs: session.MaxTimeout.Milliseconds(),
		KeyHash: bytes.Repeat([]byte{1}, 32),
	}
	if size := touchBatch(slices.Repeat([]*fsmpb.Touch{largest}, fsm.MaxBatchTouches)...).SizeVT(); size > 40<<10 {
		t.Errorf("a full batch has %d bytes", size)
	}
}

// A key with a TTL of 60 s is touched after 10 s. Other commands reach the log before the touch does, 5 s later.
func TestTouchBatch_SessionKeyChangedMeanwhile(t *testing.T) {
	t.Parallel()
	key := sessionKey(1)
	keepTTL := func(key, user string) *fsmpb.Operation {
		op := operation("set", key, "changed", "keepttl")
		op.Hints = []*fsmpb.OwnerHint{{Owner: user}}
		return op
	}
	type ops = []*fsmpb.Operation
	for _, c := range []struct {
		name      string
		meanwhile ops
		key       string
		wantPTTL  int64
		wantValue string
	}{
		{"nothing", nil, key, 55_000, "cart"},
		{"a shorter TTL", ops{operation("pexpire", key, "20000")}, key, 15_000, "cart"},
		{"a TTL that ends with the recorded one", ops{operation("pexpire", key, "50000")}, key, 45_000, "cart"},
		{"no TTL", ops{operation("persist", key)}, key, -1, "cart"},
		{"another value", ops{keepTTL(key, "shop/ann")}, key, 55_000, "changed"},
		{"another owner under the same TTL", ops{keepTTL(key, "shop/bob")}, key, 55_000, "changed"},
		{"another name", ops{operation("rename", key, sessionKey(3))}, sessionKey(3), 55_000, "cart"},
		{"a logout", ops{operation("del", key)}, key, -2, ""},
		{"another session under the key", ops{operation("rename", sessionKey(2), key)}, key, 45_000, "other"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			a := newShop(t, fsm.Options{})
			a.done(setText(1, "cart", "shop/ann"))
			a.done(setText(2, "other", "shop/eve"))
			a.clock += 10_000
			pending := a.dryRun(operation("pexpire", key, "60000")).Touches[0].Proto()
			for _, op := range c.meanwhile {
				a.done(op)
			}
			a.clock += 5000
			a.must(touchBatch(pending))
			got := a.exec(operation("pttl", c.key), operation("get", c.key)).Replies
			if got[0].Int != c.wantPTTL || got[1].Str != c.wantValue {
				t.Errorf("got %q for %d ms, want %q for %d ms", got[1].Str, got[0].Int, c.wantValue, c.wantPTTL)
			}
		})
	}
}

// A TTL that is less than a second longer counts as a touch that much later, and so after the next write.
func TestTouchBatch_SkipsKeyWithAnotherTTL(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.done(setText(1, "cart", "shop/ann"))
	a.clock += 10_000
	pending := a.dryRun(operation("pexpire", sessionKey(1), "60900")).Touches[0].Proto()
	a.done(operation("pexpire", sessionKey(1), "2000"))
	a.clock += 1000
	a.must(touchBatch(pending))
	if got := a.dryRun(operation("pttl", sessionKey(1))).Replies[0].Int; got != 1000 {
		t.Errorf("PTTL = %d, want 1000", got)
	}
}
