package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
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

// evictExcess returns the shop's usage after all evictions.
func (a *shop) evictExcess() session.ApplicationUsage {
	a.t.Helper()
	for steps := 0; len(a.m.ApplicationsWithEvictableExcess()) > 0; steps++ {
		if steps > 10 {
			a.t.Fatal("the excess does not end")
		}
		a.done(operation(fsm.OpEvictExcess))
	}
	a.done(operation(fsm.OpEvictExcess)) // another node may repeat it
	got, _ := a.m.Application("shop")
	return got.Usage
}

// The blog grows to 10 MiB, which leaves the shop 4 MiB of the 14 that may be in use.
func TestEvictExcess_EvictsWhatOthersNeedAsSettingsAllow(t *testing.T) {
	t.Parallel()
	const filled, left, tolerance = 5 << 20, 4 << 20, 200 << 10
	for name, c := range map[string]struct {
		write     func(int, string) *fsmpb.Operation
		eviction  session.Eviction
		wantBytes int64
	}{
		"anonymous sessions": {anonymousSession, session.EvictAnonymous, left},
		"volatile-ttl":       {cacheEntry, session.EvictVolatileTTL, left},
		"noeviction":         {anonymousSession, session.EvictNothing, filled},
		"plain keys":         {cacheEntry, session.EvictAnonymous, filled},
		"sessions of users":  {userSession, session.EvictVolatileTTL, filled},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newFilledShop(t, filled, c.write)
			before := a.evictExcess()
			a.must(withQuota("shop", 1<<20, c.eviction))
			a.must(putApplication(application("blog", 1)))
			if got := a.evictExcess(); got.MemoryBytes != before.MemoryBytes {
				t.Errorf("with memory to spare: got %d bytes, want %d", got.MemoryBytes, before.MemoryBytes)
			}
			blog := &shop{log: a.log, name: "blog", key: 1, ids: 1_000_000}
			for n := 1; a.m.Applications()[0].Usage.MemoryBytes < 10<<20; n++ {
				blog.done(setText(100_000+n, strings.Repeat("x", 10_000), "blog/1"))
			}
			got := a.evictExcess()
			if off := got.MemoryBytes - c.wantBytes; max(off, -off) > tolerance || got.UserSessions != before.UserSessions {
				t.Errorf("got %+v, want %d bytes and %d sessions of users", got, c.wantBytes, before.UserSessions)
			}
		})
	}
}
