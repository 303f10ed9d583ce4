package fsm_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// withQuota returns the command that changes an application's quota and eviction policy.
func withQuota(name string, bytes int64, eviction session.Eviction) *fsmpb.Command {
	return putApplication(&fsmpb.PutApplication{Name: name, Caller: system(), Settings: &fsmpb.ApplicationSettings{
		Policy: session.DefaultPolicyName, MaxMemoryBytes: bytes, Eviction: string(eviction),
	}})
}

// newFilledShop returns the only application of a small node, which leaves it 12 MiB. It has a user's session, and as
// many further keys of 10 kB as take that many bytes.
func newFilledShop(t *testing.T, bytes int64, write func(n int, text string) *fsmpb.Operation) *shop {
	t.Helper()
	a := newShop(t, fsm.Options{})
	a.must(reportMemory(smallNodeBytes, ""))
	a.done(setText(0, "cart", "shop/0"))
	for n := 1; a.m.Applications()[0].Usage.MemoryBytes < bytes; n++ {
		a.done(write(n, strings.Repeat("x", 10_000)))
	}
	return a
}

func userSession(n int, text string) *fsmpb.Operation {
	return setText(n, text, fmt.Sprint("shop/", n))
}

func anonymousSession(n int, text string) *fsmpb.Operation { return setText(n, text, "") }

func cacheEntry(n int, text string) *fsmpb.Operation {
	return operation("setex", fmt.Sprint(n), "60", text)
}

func TestQuota_LeavesOthersWhatTheyCannotEvict(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		write      func(int, string) *fsmpb.Operation
		bytes      int64
		eviction   session.Eviction
		isRejected bool
	}{
		"sessions that fit":   {userSession, 5 << 20, session.EvictAnonymous, false},
		"sessions of users":   {userSession, 7 << 20, session.EvictAnonymous, true},
		"anonymous sessions":  {anonymousSession, 7 << 20, session.EvictAnonymous, false},
		"noeviction":          {anonymousSession, 7 << 20, session.EvictNothing, true},
		"no room for logins":  {userSession, 6<<20 - 100<<10, session.EvictAnonymous, true},
		"plain keys that fit": {cacheEntry, 5 << 20, session.EvictAnonymous, false},
		"plain keys":          {cacheEntry, 7 << 20, session.EvictAnonymous, true},
		"volatile-ttl":        {cacheEntry, 7 << 20, session.EvictVolatileTTL, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newFilledShop(t, c.bytes, c.write)
			a.must(withQuota("shop", 0, c.eviction))
			blog := putApplication(application("blog", 1))
			if c.isRejected {
				a.wantField(blog, session.CodeOutOfMemory, "max_memory_bytes")
			} else {
				a.must(blog)
			}
			a.done(userSession(100_000, "a login"))
		})
	}
}

func TestQuota_CanBeRaisedWhileOthersDoNotShrinkTooFar(t *testing.T) {
	t.Parallel()
	a := newFilledShop(t, 3<<20, userSession)
	a.must(putApplication(application("blog", 1)))
	a.wantField(withQuota("blog", 1<<30, session.EvictAnonymous), session.CodeOutOfMemory, "max_memory_bytes")
	a.must(withQuota("blog", 8<<20, session.EvictAnonymous))
	a.must(withQuota("shop", 1<<20, session.EvictAnonymous))
	a.must(withQuota("blog", 11<<20, session.EvictAnonymous)) // the shop exceeds its quota, which does not shrink
}

func TestQuota_FullCacheLeavesRoomForSmallApplication(t *testing.T) {
	t.Parallel()
	a, blog := newFilledShop(t, 9<<20-20_000, cacheEntry), application("blog", 1)
	blog.Settings.MaxMemoryBytes = 1 << 20
	a.must(putApplication(blog))
}

func TestQuota_DoesNotShrinkBelowUnclassifiedKeys(t *testing.T) {
	t.Parallel()
	withPatterns := func(quotaBytes int64) *fsmpb.Command {
		c := withQuota("shop", quotaBytes, session.EvictVolatileTTL)
		c.GetPutApplication().Settings.SessionPatterns = []string{"1*"}
		return c
	}
	a, blog := newFilledShop(t, 7<<20, cacheEntry), putApplication(application("blog", 1))
	a.wantField(withPatterns(1<<20), session.CodeOutOfMemory, "max_memory_bytes")
	a.must(withPatterns(11 << 20))
	a.wantField(withPatterns(1<<20), session.CodeOutOfMemory, "max_memory_bytes")
	a.must(withPatterns(0))
	a.wantField(blog, session.CodeOutOfMemory, "max_memory_bytes")

	finished := &fsmpb.Classify{Application: "shop", Generation: a.m.AppSettings("shop").Generation}
	a.must(&fsmpb.Command{Kind: &fsmpb.Command_Classify{Classify: finished}})
	a.must(blog)
	a.must(withPatterns(1 << 20))
}

func (a *shop) usage() session.ApplicationUsage {
	got, _ := a.m.Application(a.name)
	return got.Usage
}

// The budget is 16 MiB, and the blog's share 11. The blog stores 10 MiB of sessions unless a write fails.
func TestReclaim_EvictsWhatOthersNeedAsSettingsAllow(t *testing.T) {
	t.Parallel()
	const budget, tolerance = 16 << 20, 30_000
	for name, c := range map[string]struct {
		write    func(int, string) *fsmpb.Operation
		eviction session.Eviction
		wantErr  error
	}{
		"anonymous sessions": {anonymousSession, session.EvictAnonymous, nil},
		"volatile-ttl":       {cacheEntry, session.EvictVolatileTTL, nil},
		"noeviction":         {anonymousSession, session.EvictNothing, fsm.ErrOutOfMemory},
		"plain keys":         {cacheEntry, session.EvictAnonymous, fsm.ErrOutOfMemory},
		"sessions of users":  {userSession, session.EvictVolatileTTL, fsm.ErrOutOfMemory},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newFilledShop(t, 8<<20, c.write)
			before := a.usage()
			a.must(withQuota("shop", 1<<20, c.eviction))
			a.must(putApplication(application("blog", 1)))
			blog := &shop{log: a.log, name: "blog", key: 1, ids: 1_000_000}

			if err := blog.logInUntil(7 << 20); err != nil || a.usage().MemoryBytes != before.MemoryBytes {
				t.Errorf("within the budget: got %v and %+v, want no eviction", err, a.usage())
			}
			if err := blog.logInUntil(10 << 20); !errors.Is(err, c.wantErr) {
				t.Errorf("beyond the budget: got %v, want %v", err, c.wantErr)
			}
			got, total := a.usage(), a.m.MemoryBytes()
			if got.UserSessions != before.UserSessions || (c.wantErr != nil && got.MemoryBytes != before.MemoryBytes) {
				t.Errorf("the shop has lost keys that are not evictable: got %+v, had %+v", got, before)
			}
			if c.wantErr == nil && max(total-budget, budget-total) > tolerance {
				t.Errorf("the state has %d bytes, want the budget", total)
			}
		})
	}
}

// logInUntil stores sessions of 10 kB until the application has that many bytes, or returns the error of a write.
func (a *shop) logInUntil(bytes int64) (err error) {
	for err == nil && a.usage().MemoryBytes < bytes {
		n := 100_000 + a.usage().UserSessions
		err = a.exec(setText(n, strings.Repeat("x", 10_000), a.name+"/1")).Err
	}
	return err
}

// A node with too little memory reports a budget of 16 MiB for a state of 24.
func TestReclaim_MistakenBudgetCostsInProportionToWrites(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.must(putApplication(application("blog", 1)))
	a.done(setText(0, "cart", "shop/0"))
	for n := 1; a.usage().MemoryBytes < 24<<20; n++ {
		a.done(anonymousSession(n, strings.Repeat("x", 10_000)))
	}
	before := a.usage().MemoryBytes
	a.must(reportMemory(smallNodeBytes, ""))
	blog := &shop{log: a.log, name: "blog", key: 1, ids: 1_000_000}
	if err := blog.logInUntil(1 << 20); err != nil {
		t.Fatal(err)
	}
	lost, written := before-a.usage().MemoryBytes, blog.usage().MemoryBytes
	if lost < 2*written || lost > 3*written { // whole sessions are evicted
		t.Errorf("the shop has lost %d bytes, want two to three times %d", lost, written)
	}
}

func TestQuota_LeavesRoomForSessionsInPlainKeys(t *testing.T) {
	t.Parallel()
	for bytes, isRejected := range map[int64]bool{3 << 20: false, 5 << 20: true} { // a share of 6 MiB has 4.5 for them
		a := newShop(t, fsm.Options{})
		a.must(reportMemory(smallNodeBytes, ""))
		for n := 1; a.usage().MemoryBytes < bytes; n++ {
			a.done(cacheEntry(n, strings.Repeat("x", 10_000)))
		}
		blog := putApplication(application("blog", 1))
		if isRejected {
			a.wantField(blog, session.CodeOutOfMemory, "max_memory_bytes")
		} else {
			a.must(blog)
		}
		a.done(cacheEntry(0, strings.Repeat("x", 10_000)))
	}
}

func TestQuota_FollowsChangesOfOtherApplications(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.must(reportMemory(smallNodeBytes, ""))
	for _, step := range []struct {
		change  *fsmpb.Command
		wantMiB int64
	}{
		{putApplication(application("blog", 1)), 6},
		{withQuota("blog", 2<<20, session.EvictAnonymous), 10},
		{putApplication(application("wiki", 2)), 5},
		{withQuota("wiki", 1<<20, session.EvictAnonymous), 9},
		{deleteApplication(&fsmpb.DeleteApplication{Name: "blog", Caller: system()}), 11},
		{withQuota("wiki", 0, session.EvictAnonymous), 6},
	} {
		a.must(step.change)
		applied := a.usage().QuotaBytes
		a.reinstall()
		if restored := a.usage().QuotaBytes; applied != step.wantMiB<<20 || restored != applied {
			t.Fatalf("%v: the shop has %d bytes, and %d after a restore; want %d MiB",
				step.change, applied, restored, step.wantMiB)
		}
	}
}

func TestReclaim_ChargesForApplicationsOnlyWhileBudgetIsShort(t *testing.T) {
	t.Parallel()
	workOfWrite := func(idle int, excessBytes int64) keyspace.Work {
		a := newShopBesideIdleApplications(t, idle, excessBytes)
		a.must(reportMemory(smallNodeBytes, ""))
		return a.apply(ofShop(operation("set", "key", "value"), 1)).Work
	}
	if few, many := workOfWrite(1, 0), workOfWrite(100, 0); many != few {
		t.Errorf("with free memory, a write costs %d beside 100 applications, and %d beside one", many, few)
	}
	if few, many := workOfWrite(1, 16<<20), workOfWrite(100, 16<<20); many <= few {
		t.Errorf("with a full budget, a write costs %d beside 100 applications, and %d beside one", many, few)
	}
}

// addLongMembers adds members of 64 bytes, the longest that are stored in the leaves, to a sorted set.
func (a *shop) addLongMembers(key string, count int) {
	a.t.Helper()
	for first := 0; first < count; first += 1000 {
		args := []string{key}
		for n := first; n < min(first+1000, count); n++ {
			args = append(args, fmt.Sprint(n), fmt.Sprintf("%064d", n))
		}
		a.done(operation("zadd", args...))
	}
}

func TestQuota_StopsTransactionThatRebuildsManyCopies(t *testing.T) {
	t.Parallel()
	const members, copies = 20_000, 40
	a := newShop(t, fsm.Options{})
	a.addLongMembers("original", members)
	a.must(reportMemory(smallNodeBytes, ""))
	dryRun := func(copyOf func(name string) []*fsmpb.Operation) fsm.DryRunResult {
		var ops []*fsmpb.Operation
		for n := range copies {
			ops = append(ops, copyOf(fmt.Sprint("copy", n))...)
		}
		return a.dryRunUnlocked(transaction(0, ops...))
	}
	copyTo := func(name string) *fsmpb.Operation { return operation("copy", "original", name, "replace") }
	cut := func(name string) *fsmpb.Operation {
		return operation("zremrangebyrank", name, "0", fmt.Sprint(members/10))
	}
	shared := dryRun(func(name string) []*fsmpb.Operation {
		return []*fsmpb.Operation{copyTo(name), copyTo("temp"), cut("temp")}
	})
	if shared.Err != nil {
		t.Fatalf("with one rebuilt copy at a time: %v", shared.Err)
	}
	for how, copyOf := range map[string]func(string) []*fsmpb.Operation{
		"in place": func(name string) []*fsmpb.Operation { return []*fsmpb.Operation{copyTo(name), cut(name)} },
		"renamed": func(name string) []*fsmpb.Operation {
			return []*fsmpb.Operation{copyTo("temp"), cut("temp"), operation("rename", "temp", name)}
		},
		"copied": func(name string) []*fsmpb.Operation {
			return []*fsmpb.Operation{copyTo("temp"), cut("temp"), operation("copy", "temp", name)}
		},
	} {
		if d := dryRun(copyOf); !errors.Is(d.Err, fsm.ErrOutOfMemory) || d.Work >= shared.Work {
			t.Errorf("%s: got %v after %d of %d units, want an early OOM", how, d.Err, d.Work, shared.Work)
		}
	}
}
