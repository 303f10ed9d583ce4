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

func TestQuota_LeavesOthersWhatTheyCannotEvict(t *testing.T) {
	t.Parallel()
	anonymous := func(n int, text string) *fsmpb.Operation { return setText(n, text, "") }
	cache := func(n int, text string) *fsmpb.Operation { return operation("setex", fmt.Sprint(n), "60", text) }
	for name, c := range map[string]struct {
		write      func(int, string) *fsmpb.Operation
		bytes      int64
		eviction   session.Eviction
		isRejected bool
	}{
		"sessions that fit":      {userSession, 5 << 20, session.EvictAnonymous, false},
		"sessions of users":      {userSession, 7 << 20, session.EvictAnonymous, true},
		"anonymous sessions":     {anonymous, 7 << 20, session.EvictAnonymous, false},
		"noeviction":             {anonymous, 7 << 20, session.EvictNothing, true},
		"plain keys that fit":    {cache, 4 << 20, session.EvictAnonymous, false},
		"plain keys beyond part": {cache, 5 << 20, session.EvictAnonymous, true},
		"volatile-ttl":           {cache, 7 << 20, session.EvictVolatileTTL, false},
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

func TestQuota_CanBeRaisedOnceTheOtherIsLowered(t *testing.T) {
	t.Parallel()
	a, blog := newFilledShop(t, 3<<20, userSession), application("blog", 1)
	a.must(putApplication(blog))
	raise := withQuota("blog", 1<<30, session.EvictAnonymous)
	a.wantField(raise, session.CodeOutOfMemory, "max_memory_bytes")
	a.must(withQuota("blog", 8<<20, session.EvictAnonymous))
	a.must(withQuota("shop", 1<<20, session.EvictAnonymous))
	a.must(withQuota("blog", 11<<20, session.EvictAnonymous)) // the shop exceeds its quota, which does not shrink
	a.wantField(raise, session.CodeOutOfMemory, "max_memory_bytes")
}
