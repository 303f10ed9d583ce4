package fsm_test

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func touchBatch(touches ...*fsmpb.Touch) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_TouchBatch{TouchBatch: &fsmpb.TouchBatch{Touches: touches}}}
}

func touchAt(n int, usedMS int64) *fsmpb.Touch {
	return &fsmpb.Touch{Id: bytesOf(idOf(n)), UsedMs: usedMS}
}

// timestampUpdate returns the update that saves the text by replacing old at an offset.
func timestampUpdate(saved string, offset int, old string) *fsmpb.TimestampUpdate {
	digest := sha256.Sum256([]byte(saved))
	return &fsmpb.TimestampUpdate{Digest: digest[:], Changes: []*fsmpb.TimestampChange{
		{Offset: uint32(offset), Old: []byte(old), New: []byte(saved[offset:][:len(old)])},
	}}
}

func touchWith(u *fsmpb.TimestampUpdate) *fsmpb.Touch {
	return &fsmpb.Touch{Id: bytesOf(idOf(1)), UsedMs: start, Timestamps: u}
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
		{touchWith(&fsmpb.TimestampUpdate{Digest: make([]byte, sha256.Size)})},
		{touchWith(&fsmpb.TimestampUpdate{Changes: timestampUpdate("2", 0, "1").Changes})},
		{touchWith(timestampUpdate("1", 0, "2"))},
		{touchWith(timestampUpdate(strings.Repeat("2", 33), 0, strings.Repeat("1", 33)))},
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
		Id: bytesOf(idOf(1)), UsedMs: fsm.MaxClockMS, Tickle: true, TtlMs: contract.MaxTimeout.Milliseconds(),
		KeyHash: bytes.Repeat([]byte{1}, 32),
	}
	if size := touchBatch(slices.Repeat([]*fsmpb.Touch{largest}, fsm.MaxBatchTouches)...).SizeVT(); size > 40<<10 {
		t.Errorf("a full batch has %d bytes", size)
	}
	u := timestampUpdate(strings.Repeat("2", 64<<10), 32<<10, strings.Repeat("1", 32))
	u.Field, u.Changes, largest.Timestamps = make([]byte, 64), slices.Repeat(u.Changes, 2), u
	if size := touchBatch(slices.Repeat([]*fsmpb.Touch{largest}, fsm.MaxBatchTouches)...).SizeVT(); size > 176<<10 {
		t.Errorf("a full batch with timestamps has %d bytes", size)
	}
}

// The save of "cart 5" over "cart 3" reaches the log twice, after another write.
func TestTouchBatch_UpdatesTimestampOfOtherwiseUnchangedValue(t *testing.T) {
	t.Parallel()
	for stored, want := range map[string]string{
		"cart 3": "cart 5", "cart 4": "cart 5", "cart 2": "cart 2", "cart 6": "cart 6", "card 3": "card 3",
		"cart": "cart", "cart 33": "cart 33",
	} {
		a := newShop(t, fsm.Options{})
		a.done(setText(1, "cart 3", "shop/ann"))
		d := a.dryRun(setText(1, "cart 5", "shop/ann"))
		d.DeferRewrite(timestampUpdate("cart 5", 5, "3").Changes)
		if d.NeedsLog {
			t.Fatal("the save needs the log")
		}
		a.done(setText(1, stored, "shop/ann"))
		a.must(touchBatch(d.Touches[0].Proto(), d.Touches[0].Proto()))
		a.wantText(1, want)
	}
}

func TestDryRun_LargeValueIsNoRewrite(t *testing.T) {
	t.Parallel()
	a, padding := newShop(t, fsm.Options{}), strings.Repeat("x", 64<<10)
	a.done(setText(1, padding+"3", "shop/ann"))
	d := a.dryRunUnlocked(transaction(0, setText(1, padding+"5", "shop/ann")))
	if d.Err != nil || !d.NeedsLog || d.Rewrite != nil {
		t.Errorf("error %v, needs the log: %v, is a rewrite: %v", d.Err, d.NeedsLog, d.Rewrite != nil)
	}
}

// Without a bound, one touch could cost far more than its batch has declared.
func TestTouchBatch_WithWorkLimitStopsAtVeryLargeValue(t *testing.T) {
	t.Parallel()
	for bytes, want := range map[int]string{64 << 10: "5", 1_000_000: "3"} {
		a, padding := newShop(t, fsm.Options{}), strings.Repeat("x", bytes)
		a.done(setText(1, "3", "shop/ann"))
		touch := a.dryRun(setText(1, "3", "shop/ann")).Touches[0].Proto()
		touch.Timestamps = timestampUpdate("5"+padding, 0, "3")
		a.done(setText(1, "3"+padding, "shop/ann"))
		limited := touchBatch(touch)
		limited.GetTouchBatch().MaxWork = 1
		if r := a.must(limited); r.More != (want == "3") || r.GetCount() != 0 {
			t.Errorf("with %d bytes: got %v", bytes, r)
		}
		a.wantText(1, want+padding)
		a.must(touchBatch(touch))
		a.wantText(1, "5"+padding)
	}
}

func TestTouchBatch_StopsAtItsWorkLimit(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.done(setText(1, "0", "shop/ann"))
	command := touchBatch()
	batch := command.GetTouchBatch()
	for _, saved := range []string{"1", "2", "3"} {
		d := a.dryRun(setText(1, saved, "shop/ann"))
		d.DeferRewrite(timestampUpdate(saved, 0, "0").Changes)
		batch.Touches = append(batch.Touches, d.Touches[0].Proto())
		batch.MaxWork = uint64(d.Touches[0].Work)
	}
	if r := a.must(command); !r.More || r.GetCount() != 2 {
		t.Errorf("with the work of one touch: got %v, want a stop after the second", r)
	}
	a.wantText(1, "2")
	batch.MaxWork *= 3
	if r := a.must(command); r.More {
		t.Errorf("with the work of all touches: got %v", r)
	}
	a.wantText(1, "3")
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
		{"no TTL, so the idle timeout of the policy", ops{operation("persist", key)}, key, 1_795_000, "cart"},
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

// tickle returns the command that extends a session without counting as activity.
func tickle(n int) *fsmpb.Command {
	c := touch(n)
	c.GetTouchSession().Tickle = true
	return c
}

func TestTickle_ExtendsWithoutActivity(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(with(timers("default", 10_000, 0, 200), func(p *fsmpb.PutPolicy) { p.InactivityMs = ptr(int64(25_000)) }))
	l.must(create(trustedLogin(1, "ann")))
	for range 10 {
		l.clock += 8000
		if st := l.must(tickle(1)).GetSession(); st.LastUseMs != l.clock || st.LastActivityMs != start {
			t.Fatalf("after a tickle: %v", st)
		}
		l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	}
	l.endsAt(1, start+25_000+60_000+200, fsm.CauseInactive)
}

func TestTickle_DisabledExtendsNothing(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(with(timers("default", 10_000, 0, 0), func(p *fsmpb.PutPolicy) { p.NoTickle = ptr(true) }))
	l.must(create(trustedLogin(1, "ann")))
	l.clock += 5000
	if st := l.must(tickle(1)).GetSession(); st.LastUseMs != start || !st.NoTickle {
		t.Fatalf("after a tickle: %v", st)
	}
	l.endsAt(1, start+10_000, fsm.CauseIdle)
}

// usedAt sets the time at which a use happened.
func usedAt(c *fsmpb.Command, at int64) *fsmpb.Command {
	c.GetTouchSession().UsedMs = at
	return c
}

// A use can reach the log seconds later, with the next leader's time.
func TestTouch_DelayedUseKeepsItsTime(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(with(timers("default", 10_000, 0, 200), func(p *fsmpb.PutPolicy) { p.InactivityMs = ptr(int64(25_000)) }))
	l.must(create(trustedLogin(1, "ann")))
	for _, step := range []struct {
		name           string
		passed         int64
		use            *fsmpb.Command
		used, activity int64 // expected recorded times, relative to start
	}{
		{"a late use", 6000, usedAt(touch(1), start+1000), 1000, 1000},
		{"a late tickle", 7000, usedAt(tickle(1), start+5000), 5000, 1000},
		{"an activity before the last tickle", 8000, usedAt(touch(1), start+3000), 5000, 3000},
		{"an activity before the last one", 8000, usedAt(touch(1), start+2000), 5000, 3000},
		{"a tickle before the last use", 8000, usedAt(tickle(1), start+4000), 5000, 3000},
		{"a node whose time is ahead", 9000, usedAt(touch(1), start+99_000), 9000, 9000},
	} {
		l.clock = start + step.passed
		st := l.must(step.use).GetSession()
		if st.LastUseMs != start+step.used || st.LastActivityMs != start+step.activity {
			t.Errorf("%s: last use %d, last activity %d, want %d and %d",
				step.name, st.LastUseMs-start, st.LastActivityMs-start, step.used, step.activity)
		}
		l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	}
	l.endsAt(1, start+9000+10_000+200, fsm.CauseIdle)
}
