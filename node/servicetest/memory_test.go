package servicetest_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

func TestBudget_FollowsTheSmallestMember(t *testing.T) {
	t.Parallel()
	clock := newClock()
	store := memory.New(clock.Wall)
	start := func(mib int64) *node.Node {
		return startNode(t, clock, func(c *node.Config) { c.Store, c.MemoryBytes = store, mib<<20 })
	}
	large := start(1024)
	ready(t, clock, large)
	budgetIs := func(mib int64) bool {
		status, err := large.ClusterStatus(t.Context(), contract.Call{Operator: true})
		return err == nil && status.MemoryBudgetBytes == mib<<20
	}
	testutil.Eventually(t, "the budget of the large node", func() bool { return budgetIs(672) })
	small := start(512)
	testutil.Eventually(t, "the budget of the small node", func() bool { return budgetIs(224) })
	if err := small.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the budget to grow again", func() bool {
		clock.advance(5 * time.Second)
		return budgetIs(672)
	})
}

// The store limits the budget to 16 MiB, of which the shop's cache leaves too little for the declared blog.
func TestBudget_GrowthAdmitsRejectedDeclaration(t *testing.T) {
	t.Parallel()
	clock := newClock()
	store := memory.New(clock.Wall)
	store.SetLimit(128 << 20)
	start := func(accounts ...node.DeclaredAccount) *node.Node {
		n := startNode(t, clock, func(c *node.Config) { c.Store, c.MemoryBytes, c.Accounts = store, 1<<30, accounts })
		ready(t, clock, n)
		return n
	}
	first := start()
	shop, err := first.CreateApplication(t.Context(), byOperator, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.FillCache(t, first, shop.Key, 7<<20)
	second := start(node.DeclaredAccount{Name: "blog", Role: session.RoleService, Application: &session.Application{
		Name: "blog", Policy: contract.PresetApplication, Eviction: session.EvictAnonymous,
	}})
	if got := second.RejectedAccounts(); len(got) != 1 {
		t.Fatalf("got the rejected accounts %v, want the blog", got)
	}
	store.SetLimit(1 << 30)
	testutil.Eventually(t, "the blog", func() bool {
		_, _, err := first.GetApplication(t.Context(), byOperator, "blog")
		return err == nil && len(second.RejectedAccounts()) == 0
	})
}

func TestBudget_FollowsTheStore(t *testing.T) {
	t.Parallel()
	clock := newClock()
	store := memory.New(clock.Wall)
	n := startNode(t, clock, func(c *node.Config) { c.Store, c.MemoryBytes = store, 1<<30 })
	ready(t, clock, n)
	for _, step := range []struct{ storeMiB, budgetMiB int64 }{{160, 20}, {6000, 672}, {80, 10}, {0, 672}} {
		store.SetLimit(step.storeMiB << 20)
		testutil.Eventually(t, fmt.Sprintf("%+v", step), func() bool {
			status, err := n.ClusterStatus(t.Context(), contract.Call{Operator: true})
			return err == nil && status.MemoryBudgetBytes == step.budgetMiB<<20
		})
	}
}

func TestBudget_FollowsTheDisk(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ diskMiB, budgetMiB int64 }{{400, 25}, {2048, 192}, {8192, 672}} {
		t.Run(fmt.Sprint(c.diskMiB), func(t *testing.T) {
			t.Parallel()
			s := raft(1)(t, func(config *node.Config) {
				config.MemoryBytes, config.Cluster.DiskBytes = 1<<30, c.diskMiB<<20
			})
			testutil.Eventually(t, fmt.Sprintf("a budget of %d MiB", c.budgetMiB), func() bool {
				status, err := s.services[0].ClusterStatus(t.Context(), byOperator)
				return err == nil && status.MemoryBudgetBytes == c.budgetMiB<<20
			})
		})
	}
}

func (e *env) applicationKey(a session.Application) session.Key {
	e.Helper()
	made, err := e.s.CreateApplication(e.Context(), byOperator, a)
	e.ok("create an application", err)
	return made.Key
}

func (e *env) getApplication(name string) session.Application {
	e.Helper()
	a, _, err := e.s.GetApplication(e.Context(), byOperator, name)
	e.ok("get an application", err)
	return a
}

// withBudget starts servers with a budget of 1 MiB.
func withBudget(t *testing.T) *env {
	t.Helper()
	e := newEnv(t, inMemory(t, func(c *node.Config) { c.MemoryBytes = 16 << 20 }))
	testutil.Eventually(t, "a budget", func() bool {
		status, err := e.s.ClusterStatus(t.Context(), byOperator)
		return err == nil && status.MemoryBudgetBytes == 1<<20
	})
	return e
}

func TestBudget_IsDividedAmongApplications(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ maxKiB, wantKiB []int64 }{
		{[]int64{0}, []int64{768}},
		{[]int64{0, 168, 0}, []int64{300, 168, 300}},
		{[]int64{700, 350}, []int64{512, 256}},
		{[]int64{1 << 40, 0}, []int64{672, 96}},
	} {
		e := withBudget(t)
		for i, kib := range c.maxKiB {
			e.applicationKey(session.Application{Name: fmt.Sprint("app", i), MaxMemoryBytes: kib << 10})
		}
		for i, kib := range c.wantKiB {
			if got := e.getApplication(fmt.Sprint("app", i)).Usage.QuotaBytes; got != kib<<10 {
				t.Errorf("%v: application %d got %d bytes, want %d KiB", c.maxKiB, i, got, kib)
			}
		}
	}
}

func TestTombstones_AreNotDisplacedByAnotherApplication(t *testing.T) {
	t.Parallel()
	const capacity = 768 // one for every KiB of the applications' memory
	e := withBudget(t)
	shop := e.applicationKey(session.Application{Name: "shop", Framework: "express"})
	forum := e.applicationKey(session.Application{Name: "forum", Framework: "express"})
	exec := func(key session.Key, command string, args ...string) {
		t.Helper()
		_, err := nodetest.Exec(e.s, key, command, args...)
		e.ok(command, err)
	}
	const ann = `{"cookie":{},"passport":{"user":"ann"}}`
	name := func(i int) string { return fmt.Sprintf("sess:%016d", i) }
	exec(shop, "set", name(0), ann)
	exec(shop, "del", name(0))
	for first := 0; first < 2*capacity; first += 64 {
		var names, pairs []string
		for i := first; i < first+64; i++ {
			names, pairs = append(names, name(i)), append(pairs, name(i), ann)
		}
		exec(forum, "mset", pairs...)
		exec(forum, "del", names...)
	}

	exec(shop, "set", name(0), ann)
	exec(forum, "set", name(0), ann)
	if got := e.getApplication("shop").Sessions; got != 0 {
		t.Error("a stale write has undone the logout in the quiet application")
	}
	if got := e.getApplication("forum").Sessions; got != 1 {
		t.Error("the busy application has kept its oldest tombstone, so the table was not full")
	}
}

func TestLogin_RejectsAPolicyWithoutTimeout(t *testing.T) {
	t.Parallel()
	e := withBudget(t)
	e.applicationKey(session.Application{Name: "shop"})
	login := session.Login{User: "ada", Trusted: true, Policy: contract.PresetApplication}
	_, err := e.s.Login(t.Context(), byOperator, login)
	if session.CodeOf(err) != session.CodeInvalid || !strings.Contains(err.Error(), "no timeout") {
		t.Errorf("got %v, want a rejection of the policy", err)
	}
}

func TestBudget_RejectsGrowthButNotDeletesOrAdmins(t *testing.T) {
	t.Parallel()
	e := withBudget(t)
	shop := e.applicationKey(session.Application{Name: "shop"})
	_, err := nodetest.Exec(e.s, shop, "set", "sess:0123456789abcdef", strings.Repeat("x", 600<<10))
	e.ok("write a session key", err)
	e.policy("web", session.PolicyChange{AttributesWrite: ptr(session.WriteByBearer)})
	large := `"` + strings.Repeat("x", 4000) + `"`
	login := session.Login{User: "ada", Trusted: true, Policy: "web", Attributes: values("a", large)}
	ada := with(e.trustedLogin(login))
	fill := func(l session.Login) (n int) {
		for ; n < 1000; n++ {
			l.User = fmt.Sprint("user", n)
			if _, err = e.s.Login(t.Context(), byOperator, l); err != nil {
				break
			}
		}
		e.wantCode("log in beyond the budget", err, session.CodeOutOfMemory)
		return n
	}
	const free = 1 << 20 / 4 // the rest is the application's quota
	if n := fill(login); n < free/4800 || n > free/4000 {
		t.Errorf("%d sessions with 4,000 bytes of attributes fit into %d bytes", n, free)
	}
	fill(session.Login{Trusted: true})

	_, err = e.s.PatchAttributes(t.Context(), ada, patchOf("b", large), nil)
	e.wantCode("add an attribute", err, session.CodeOutOfMemory)
	_, err = e.s.Delegate(t.Context(), ada, session.DelegationRequest{Label: "script"})
	e.wantCode("delegate", err, session.CodeOutOfMemory)
	_, err = nodetest.Exec(e.s, shop, "set", "more", strings.Repeat("x", 100<<10))
	e.ok("write within the application's quota", err)
	_, err = nodetest.Exec(e.s, shop, "set", "most", strings.Repeat("x", 100<<10))
	if !errors.Is(err, fsm.ErrOutOfMemory) {
		t.Errorf("a write beyond the application's quota: got %v, want OOM", err)
	}

	_, err = e.s.Login(t.Context(), contract.Call{Address: clientAddr},
		session.Login{User: "admin", Password: adminPassword})
	e.ok("log in as admin", err)
	_, err = e.s.PatchAttributes(t.Context(), ada, patchOf("a", "1"), nil)
	e.ok("shrink an attribute", err)
	_, err = nodetest.Exec(e.s, shop, "del", "cache")
	e.ok("delete a key", err)
	e.trustedLogin(session.Login{User: "ada", Trusted: true})
}

func limitsIsolateApplications(e *env) {
	a, b := e.applicationKey(session.Application{Name: "a"}), e.applicationKey(session.Application{Name: "b"})
	_, err := e.s.PatchLimits(e.Context(), e.admin, session.ClusterLimitsChange{MaxSessions: ptr(10)})
	e.ok("limit the cluster to the admin and nine more", err)
	id := 0
	save := func(key session.Key, n int, user string) {
		for range n {
			id++
			nodetest.SaveSession(e, e.s, key, fmt.Sprint(id), user)
		}
	}
	want := func(after string, inA, inB int) {
		e.Helper()
		if gotA, gotB := e.getApplication("a").Sessions, e.getApplication("b").Sessions; gotA != inA || gotB != inB {
			e.Errorf("after %s: got %d and %d sessions, want %d and %d", after, gotA, gotB, inA, inB)
		}
	}
	save(b, 2, "bob")
	save(a, 10, "")
	want("a crawl of a", 7, 2)
	save(b, 2, "bob")
	want("logins at b", 7, 4)
	ada := e.trustedLogin(session.Login{User: "ada"})
	want("a login over HTTP", 4, 4)
	save(a, 10, "eve")
	want("many logins at a", 4, 4)
	_, err = e.s.Login(e.Context(), byOperator, session.Login{User: "late", Trusted: true})
	e.wantCode("log in when users fill the limit", err, session.CodeSessionLimit)
	save(a, 3, "")
	want("a crawl when users fill the limit", 5, 4)
	for range 2 {
		_, err = e.s.Login(e.Context(), contract.Call{Address: clientAddr},
			session.Login{User: "admin", Password: adminPassword})
		e.ok("log in as admin", err)
	}
	e.wantValid("a session outside of the applications", ada)
}

func largeValues(e *env) {
	key := e.applicationKey(session.Application{Name: "shop"})
	data := make([]byte, contract.MaxApplicationValueBytes)
	_, _ = rand.Read(data)
	value, sessionKey := string(data), "sess:"+strings.Repeat("a", 32)
	want := map[string]string{"plain": value, sessionKey: value[1:]}
	var work sync.WaitGroup
	write := func(s nodetest.Service, pairs ...string) {
		work.Go(func() {
			_, err := nodetest.Exec(s, key, "mset", pairs...)
			if errors.Is(err, fairqueue.ErrShed) { // on a slow machine, it has waited half of its time for the largest one
				_, err = nodetest.Exec(s, key, "mset", pairs...)
			}
			if err != nil {
				e.Errorf("write %s: %v", pairs[0], err)
			}
		})
	}
	write(e.s, "plain", want["plain"], sessionKey, want[sessionKey])
	for i, s := range e.services {
		name := fmt.Sprint("medium", i)
		want[name] = value[i : 300<<10]
		write(s, name, want[name])
	}
	work.Wait()
	check := func(when string) {
		for name, value := range want {
			if got, err := nodetest.Exec(e.other, key, "get", name); err != nil || got.Str != value {
				e.Errorf("%s %s: got %d other bytes, %v", name, when, len(got.Str), err)
			}
		}
	}
	check("after the write")
	saved, err := e.s.Backup(e.Context(), byOperator)
	e.ok("start a backup", err)
	var file bytes.Buffer
	e.ok("write the backup", saved.WriteBackup(&file))
	saved.Release()
	if got, err := nodetest.Exec(e.other, key, "getdel", "plain"); err != nil || got.Str != value {
		e.Errorf("a large reply of a write: got %d other bytes, %v", len(got.Str), err)
	}
	e.ok("restore", restore(e.T, e.s, file.Bytes()))
	check("after the restore")
}

func TestPolicy_OnlyThoseForApplicationsMayLackATimeout(t *testing.T) {
	t.Parallel()
	e := withBudget(t)
	none := session.PolicyChange{IdleTimeout: new(time.Duration(0)), AbsoluteLifetime: new(time.Duration(0))}
	if _, err := e.s.PutPolicy(t.Context(), byOperator, "forum", none); err != nil {
		t.Fatalf("a new policy: %v", err)
	}
	_, err := e.s.Login(t.Context(), byOperator, session.Login{User: "ada", Trusted: true, Policy: "forum"})
	if session.CodeOf(err) != session.CodeInvalid || !strings.Contains(err.Error(), "no timeout") {
		t.Errorf("a login: got %v, want a rejection of the policy", err)
	}
	hour := session.PolicyChange{IdleTimeout: new(time.Hour)}
	if _, err := e.s.PatchPolicy(t.Context(), byOperator, "forum", hour); err != nil {
		t.Fatal(err)
	}
	if _, err := e.s.PatchPolicy(t.Context(), byOperator, "forum", none); session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("without an application: got %v, want the timeout to stay", err)
	}
	e.applicationKey(session.Application{Name: "forum", Policy: "forum"})
	if _, err := e.s.PatchPolicy(t.Context(), byOperator, "forum", none); err != nil {
		t.Errorf("with an application: %v", err)
	}
}

func TestClusterStatus_ShowsWhatApplicationsLeaveToUsers(t *testing.T) {
	t.Parallel()
	clock := newClock()
	n := startNode(t, clock, func(c *node.Config) { c.Store, c.MemoryBytes = memory.New(clock.Wall), 1<<30 })
	ready(t, clock, n)
	usersHave := func(mib int64) bool {
		status, err := n.ClusterStatus(t.Context(), byOperator)
		return err == nil && status.UserMemoryBytes > 0 && status.UserMemoryBudgetBytes == mib<<20
	}
	testutil.Eventually(t, "the whole budget", func() bool { return usersHave(672) })
	if _, err := n.CreateApplication(t.Context(), byOperator, session.Application{Name: "shop"}); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "a sixteenth of the budget", func() bool { return usersHave(42) })
}
