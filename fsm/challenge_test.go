package fsm_test

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/challenge"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// hourStart is the start of the hour of the tests' clock, 800 seconds before it.
const hourStart = start - start%3_600_000

func hash16(n int) []byte { return bytesOf(idOf(n)) }

// challengeFrom uses a challenge that was issued at the given time.
func challengeFrom(n int, issued int64) *fsmpb.Command {
	return useChallenge(&fsmpb.UseChallenge{Hash: hash16(n), HourMs: issued - issued%3_600_000, ExpiryMs: issued + 60_000})
}

// A challenge is valid once, up to its 59th second. A rejection for age consumes nothing.
func TestChallenge_SingleUseAndExpiry(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	issued := start
	l.wantField(challengeFrom(1, issued), codeUnauthenticated, "") // no secret could have signed it
	l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hourStart, Secret: []byte("sealed")}))
	l.must(challengeFrom(1, issued))
	l.wantField(challengeFrom(1, issued), codeUnauthenticated, "")
	l.clock = issued + 59_999
	l.must(challengeFrom(2, issued))
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.wantField(challengeFrom(1, issued), codeUnauthenticated, "")
	l.wantField(challengeFrom(2, issued), codeUnauthenticated, "")
	l.clock = issued + 60_000
	l.wantField(challengeFrom(3, issued), codeUnauthenticated, contract.FieldChallenge)
	l.wantField(challengeFrom(1, issued), codeUnauthenticated, contract.FieldChallenge)
	if n := l.m.Stats().UsedChallenges; n != 0 {
		t.Errorf("%d uses of challenges that are over are remembered", n)
	}
}

// The timeline of LiveJournal's example: issued in second 1073116031, valid up to 1073116090, expired in 1073116091.
func TestChallenge_LiveJournalExample(t *testing.T) {
	t.Parallel()
	const hour, issued = int64(1073113200), int64(1073116031)
	l := newLog(t, fsm.Options{})
	use := func(n int) *fsmpb.Command {
		return useChallenge(&fsmpb.UseChallenge{Hash: hash16(n), HourMs: hour * 1000, ExpiryMs: (issued + 60) * 1000})
	}
	l.clock = issued * 1000
	l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hour * 1000, Secret: []byte("sealed")}))
	for n, second := range []int64{1073116031, 1073116061, 1073116090} {
		l.clock = second * 1000
		l.must(use(n))
		l.clock += 999
		l.wantField(use(n), codeUnauthenticated, "")
	}
	l.clock = 1073116091 * 1000
	l.wantField(use(3), codeUnauthenticated, contract.FieldChallenge)
}

// A secret is replaced only by one under another seal key, because no node may be able to decrypt the first.
func TestChallengeSecret_ReplacedUnderNewSealKey(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	sealedWith := func(id uint32, text string) []byte {
		return append(fsm.SealedValueHeader(id), text+strings.Repeat(".", 40)...)
	}
	for i, step := range []struct {
		secret []byte
		stays  []byte
	}{
		{sealedWith(1, "a"), sealedWith(1, "a")}, {sealedWith(1, "b"), sealedWith(1, "a")}, {[]byte("not sealed"),
			sealedWith(1, "a")},
		{sealedWith(2, "c"), sealedWith(2, "c")}, {sealedWith(2, "d"), sealedWith(2, "c")},
	} {
		taken := bytes.Equal(step.secret, step.stays)
		if r := l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hourStart,
			Secret: step.secret})); (r.GetCount() == 1) != taken {
			t.Errorf("step %d: got %v, want it taken: %v", i, r, taken)
		}
		if i == 3 {
			l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
		}
		if got, _ := l.m.ChallengeSecret(hourStart); !bytes.Equal(got, step.stays) {
			t.Errorf("step %d: the secret is %q, want %q", i, got, step.stays)
		}
	}
}

// Two uses in one entry, as from two nodes at the same moment.
func TestChallenge_ConcurrentUse(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hourStart, Secret: []byte("sealed")}))
	results := l.apply(challengeFrom(1, start), challengeFrom(1, start)).Batches[0].Results
	if codeOf(results[0]) != codeOK || codeOf(results[1]) != codeUnauthenticated {
		t.Fatalf("got %v and %v", codeOf(results[0]), codeOf(results[1]))
	}
}

// The first secret of an hour is kept until the challenges of its last minute have expired, then pruned.
func TestChallengeSecret_Lifetime(t *testing.T) {
	t.Parallel()
	const hour = int64(3_600_000)
	l := newLog(t, fsm.Options{})
	put := func(at int64, secret string) *fsmpb.Command {
		return putSecret(&fsmpb.PutChallengeSecret{HourMs: at, Secret: []byte(secret)})
	}
	for name, c := range map[string]*fsmpb.Command{
		"no hour": put(hourStart+1, "x"), "before time": put(-hour, "x"), "empty": put(hourStart, ""),
		"long": put(hourStart, string(make([]byte, challenge.MaxSecretBytes+1))),
	} {
		if r := l.do(c); codeOf(r) != codeInvalid {
			t.Errorf("%s: got %v", name, r)
		}
	}
	l.wantCode(put(hourStart+hour, "x"), codeConflict)
	l.wantCode(put(hourStart-hour, "x"), codeConflict)
	if r := l.must(put(hourStart, "one")); r.GetCount() != 1 {
		t.Fatalf("got %v", r)
	}
	if r := l.must(put(hourStart, "other")); r.GetCount() != 0 {
		t.Fatalf("got %v", r)
	}
	if secret, ok := l.m.ChallengeSecret(hourStart); !ok || string(secret) != "one" {
		t.Fatalf("secret %q %v", secret, ok)
	}
	if at, ok := l.m.NextDeadlineMS(); !ok || at != hourStart+hour+600_000 {
		t.Fatalf("next deadline %d %v", at, ok)
	}
	l.clock = hourStart + hour + 58_999
	l.must(put(hourStart+hour, "two"))
	l.must(challengeFrom(1, hourStart+hour-1000)) // of the hour before
	l.clock = hourStart + hour + 600_000
	l.apply()
	if _, ok := l.m.ChallengeSecret(hourStart); ok {
		t.Error("the secret of the hour before is still there")
	}
	if secret, ok := l.m.ChallengeSecret(hourStart + hour); !ok || string(secret) != "two" {
		t.Errorf("secret %q %v", secret, ok)
	}
}

func TestChallenge_RejectsMalformed(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hourStart, Secret: []byte("sealed")}))
	for name, c := range map[string]*fsmpb.UseChallenge{
		"short hash": {Hash: hash16(1)[1:], HourMs: hourStart, ExpiryMs: start + 1},
		"no hour":    {Hash: hash16(1), HourMs: hourStart + 1, ExpiryMs: start + 1},
		"no end":     {Hash: hash16(1), HourMs: hourStart},
		"for ever":   {Hash: hash16(1), HourMs: hourStart, ExpiryMs: hourStart + 4_200_001},
	} {
		if r := l.do(useChallenge(c)); codeOf(r) != codeInvalid {
			t.Errorf("%s: got %v", name, r)
		}
	}
}

// A full table rejects challenges: a flood makes challenge logins fail, but never allows a replay.
func TestChallenge_BoundsUsed(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putSecret(&fsmpb.PutChallengeSecret{HourMs: hourStart, Secret: []byte("sealed")}))
	numbered := func(n int) *fsmpb.Command {
		return useChallenge(
			&fsmpb.UseChallenge{
				Hash:     append(binary.BigEndian.AppendUint64(nil, uint64(n)), make([]byte, 8)...),
				HourMs:   hourStart,
				ExpiryMs: start + 60_000,
			},
		)
	}
	const part = 2000
	for n := 0; n < contract.MaxUsedChallenges; n += part {
		commands := make([]*fsmpb.Command, part)
		for i := range commands {
			commands[i] = numbered(n + i)
		}
		for _, r := range l.apply(commands...).Batches[0].Results {
			if codeOf(r) != codeOK {
				t.Fatalf("after %d: %v", n, r)
			}
		}
	}
	l.wantCode(numbered(contract.MaxUsedChallenges), codeTooLarge)
	l.wantField(numbered(0), codeUnauthenticated, "")
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.wantCode(numbered(contract.MaxUsedChallenges), codeTooLarge)
	l.clock += 60_000
	later := useChallenge(&fsmpb.UseChallenge{Hash: hash16(7), HourMs: hourStart, ExpiryMs: start + 120_000})
	l.must(later)
	for range contract.MaxUsedChallenges/2048 + 2 {
		l.apply()
	}
	if n := l.m.Stats().UsedChallenges; n != 1 {
		t.Errorf("%d uses are remembered, want 1", n)
	}
}
