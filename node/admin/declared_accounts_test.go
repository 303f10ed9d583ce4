package admin_test

import (
	"crypto/rand"
	"errors"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/admin"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func randomKey(t *testing.T) session.Key {
	t.Helper()
	key, err := session.NewKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func declaredShop(keys ...session.Key) admin.DeclaredAccount {
	a := admin.DeclaredAccount{Name: "shop", Role: session.RoleService, Application: &session.Application{
		Name: "shop", Policy: contract.PresetApplication, Eviction: session.EvictAnonymous,
	}}
	for _, key := range keys {
		a.Keys = append(a.Keys, key.Hash())
	}
	return a
}

func declare(t *testing.T, s *nodetest.Server, accounts ...admin.DeclaredAccount) {
	t.Helper()
	if err := s.ApplyDeclaredAccounts(t.Context(), accounts); err != nil {
		t.Error(err)
	}
}

func opensShop(t *testing.T, s *nodetest.Server, key session.Key) bool {
	t.Helper()
	_, err := s.OpenKeyspace(t.Context(), contract.Call{Key: key}, "shop")
	if err != nil && session.CodeOf(err) != session.CodeUnauthenticated {
		t.Fatal(err)
	}
	return err == nil
}

func TestDeclaredAccounts_ConcurrentCallsAddEachKeyOnce(t *testing.T) {
	t.Parallel()
	s, backupKey := nodetest.New(t, nodetest.Options{}), randomKey(t)
	nightly := admin.DeclaredAccount{Name: "nightly", Role: session.RoleBackup}
	nightly.Keys = []session.KeyHash{backupKey.Hash()}
	const nodes = 5
	shared := randomKey(t)
	var calls sync.WaitGroup
	for range nodes {
		shop := declaredShop(shared, randomKey(t))
		calls.Go(func() { declare(t, s, shop, nightly) })
	}
	calls.Wait()
	if !opensShop(t, s, shared) || opensShop(t, s, backupKey) || s.SessionCount() != nodes+2 {
		t.Errorf("got %d sessions, want %d, and only the shop's keys to open it", s.SessionCount(), nodes+2)
	}
}

// During a rolling update, nodes with any version of the configuration start in any order.
func TestDeclaredAccounts_RotationIsIndependentOfOrder(t *testing.T) {
	t.Parallel()
	old, next := randomKey(t), randomKey(t)
	versions := []admin.DeclaredAccount{declaredShop(old), declaredShop(next), declaredShop(next)}
	versions[2].RevokedKeys = []session.ID{fsm.DeclaredKeyID(old.Hash())}
	for _, order := range [][]int{{0, 1, 0, 2, 0}, {1, 0, 2, 1}, {2, 0, 1}, {0, 2, 1, 0}} {
		s, applied := nodetest.New(t, nodetest.Options{}), map[int]bool{}
		for _, version := range order {
			declare(t, s, versions[version])
			applied[version] = true
			if gotOld, gotNext := opensShop(t, s, old), opensShop(t, s, next); gotOld != (applied[0] && !applied[2]) ||
				gotNext != (applied[1] || applied[2]) {
				t.Errorf("order %v, after %v: the old key is valid: %v, the next: %v", order, applied, gotOld, gotNext)
			}
		}
	}
}

func TestDeclaredAccounts_QuotaMayDependOnLaterAccount(t *testing.T) {
	t.Parallel()
	s, shopKey, blogKey := nodetest.New(t, nodetest.Options{}), randomKey(t), randomKey(t)
	s.ReportMemory(t, 256<<20) // which leaves 12 MiB to applications
	shop, blog := declaredShop(shopKey), declaredShop(blogKey)
	blog.Name, blog.Application.Name = "blog", "blog"
	blogExists := func() bool {
		_, err := s.OpenKeyspace(t.Context(), contract.Call{Key: blogKey}, "blog")
		return err == nil
	}
	declare(t, s, shop)
	nodetest.FillCache(t, s, shopKey, 6<<20)
	declare(t, s, blog, shop)
	if blogExists() {
		t.Fatal("the blog has taken memory that the shop needs")
	}
	shop.Application.MaxMemoryBytes = 8 << 20
	declare(t, s, blog, shop)
	if !blogExists() {
		t.Error("the blog is rejected beside the fixed quota of the shop")
	}
}

func TestDeclaredAccounts_RejectedQuotaStopsNoKeyRotation(t *testing.T) {
	t.Parallel()
	s, old, next, blogKey := nodetest.New(t, nodetest.Options{}), randomKey(t), randomKey(t), randomKey(t)
	s.ReportMemory(t, 256<<20)
	blog := declaredShop(blogKey)
	blog.Name, blog.Application.Name = "blog", "blog"
	declare(t, s, declaredShop(old), blog)
	nodetest.FillCache(t, s, blogKey, 3<<20)
	shop := declaredShop(next)
	shop.Application.MaxMemoryBytes = 10 << 20
	shop.RevokedKeys = []session.ID{fsm.DeclaredKeyID(old.Hash())}
	declare(t, s, shop, blog)
	got, _, err := s.GetApplication(t.Context(), contract.Call{Operator: true}, "shop")
	if err != nil || got.MaxMemoryBytes != 0 {
		t.Errorf("got the quota %d, %v; want the old one", got.MaxMemoryBytes, err)
	}
	if opensShop(t, s, old) || !opensShop(t, s, next) {
		t.Error("want only the new key to open the shop")
	}
}

func TestDeclaredAccounts_NewApplicationIsCheckedAgainstNewSettings(t *testing.T) {
	t.Parallel()
	s, key := nodetest.New(t, nodetest.Options{}), randomKey(t)
	s.ReportMemory(t, 256<<20)
	shop, blog := declaredShop(key), declaredShop(randomKey(t))
	blog.Name, blog.Application.Name = "blog", "blog"
	shop.Application.Eviction = session.EvictVolatileTTL
	declare(t, s, shop)
	nodetest.FillCache(t, s, key, 7<<20)
	shop.Application.Eviction = session.EvictNothing
	declare(t, s, blog, shop)
	_, _, err := s.GetApplication(t.Context(), contract.Call{Operator: true}, "blog")
	if session.CodeOf(err) != session.CodeNotFound {
		t.Errorf("got %v, want no blog, because the shop can no longer evict its cache", err)
	}
}

func TestDeclaredAccounts_MetricCountsCurrentRejections(t *testing.T) {
	t.Parallel()
	s, blogKey := nodetest.New(t, nodetest.Options{}), randomKey(t)
	s.ReportMemory(t, 256<<20)
	shop, blog := declaredShop(randomKey(t)), declaredShop(blogKey)
	blog.Name, blog.Application.Name = "blog", "blog"
	declare(t, s, blog)
	nodetest.FillCache(t, s, blogKey, 3<<20)
	for _, step := range []struct {
		quotaBytes int64
		want       float64
	}{{10 << 20, 1}, {1 << 20, 0}} {
		shop.Application.MaxMemoryBytes = step.quotaBytes
		declare(t, s, shop, blog)
		if got := rejectedAccounts(t, s); got != step.want {
			t.Errorf("with a quota of %d: got %v rejected accounts, want %v", step.quotaBytes, got, step.want)
		}
	}
}

func rejectedAccounts(t *testing.T, s *nodetest.Server) float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.Admin.Collectors()...)
	families, err := registry.Gather()
	for _, family := range families {
		if family.GetName() == "hydrastore_declared_accounts_rejected" {
			return family.Metric[0].Gauge.GetValue()
		}
	}
	t.Fatalf("the metric is missing; error %v", err)
	return 0
}

func TestDeclaredAccounts_KeepManualRevocationAndDetectedFramework(t *testing.T) {
	t.Parallel()
	s, key, operator := nodetest.New(t, nodetest.Options{}), randomKey(t), contract.Call{Operator: true}
	shop := declaredShop(key)
	declare(t, s, shop)
	detected := session.ApplicationChange{Framework: new("express")}
	_, _, updateErr := s.UpdateApplication(t.Context(), operator, "shop", detected)
	_, revokeErr := s.RevokeUserSessions(t.Context(), operator, "shop", session.UserSessionFilter{Permanent: true})
	if err := errors.Join(updateErr, revokeErr); err != nil {
		t.Fatal(err)
	}
	shop.Application.MaxMemoryBytes = 1 << 20
	declare(t, s, shop)
	got, _, err := s.GetApplication(t.Context(), operator, "shop")
	if err != nil || got.Framework != "express" || got.MaxMemoryBytes != 1<<20 || opensShop(t, s, key) {
		t.Errorf("got %+v, %v; want the detected framework, the new quota and a revoked key", got, err)
	}
}

func TestDeclaredAccounts_NeverTakeOverOtherAccounts(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	adaKey := s.AddUser(t, "ada", "correct-horse", session.RoleAdmin)
	ada, err := s.Check(t.Context(), contract.Call{Key: adaKey})
	if err != nil {
		t.Fatal(err)
	}
	shopKey, rejected := randomKey(t), randomKey(t)
	shop, keys := declaredShop(shopKey, adaKey), []session.KeyHash{rejected.Hash()}
	shop.RevokedKeys = []session.ID{ada.ID}
	adaAsApplication := declaredShop(rejected)
	adaAsApplication.Name, adaAsApplication.Application.Name = "ada", "ada"
	declare(t, s, adaAsApplication, admin.DeclaredAccount{Name: "ada", Role: session.RoleBackup, Keys: keys},
		shop, admin.DeclaredAccount{Name: "shop", Role: session.RoleService, Keys: keys})
	if s.HasSession(rejected) || !s.HasSession(adaKey) || opensShop(t, s, adaKey) || !opensShop(t, s, shopKey) {
		t.Error("want only the shop's own key to be added, and ada's session unchanged")
	}
}

func TestDeclaredAccounts_RevokeKeysOfRejectedDeclaration(t *testing.T) {
	t.Parallel()
	s, key := nodetest.New(t, nodetest.Options{}), randomKey(t)
	robot := admin.DeclaredAccount{Name: "robot", Role: session.RoleBackup, Keys: []session.KeyHash{key.Hash()}}
	declare(t, s, robot)
	if !s.HasSession(key) {
		t.Fatal("the key was not added")
	}
	robot.Role, robot.RevokedKeys = session.RoleHelpDesk, []session.ID{fsm.DeclaredKeyID(key.Hash())}
	declare(t, s, robot)
	if s.HasSession(key) {
		t.Error("the key was not revoked")
	}
}

func TestDeclaredAccounts_LimitServiceToPoliciesAndSites(t *testing.T) {
	t.Parallel()
	staff, keys := contract.DefaultPolicy(), contract.DefaultPolicy()
	staff.Name = "staff"
	keys.Name, keys.PermanentAllowed = "keys", true
	s, key := nodetest.New(t, nodetest.Options{Policies: []session.Policy{staff, keys}}), randomKey(t)
	declare(t, s, admin.DeclaredAccount{
		Name: "shop", Role: session.RoleService, Policies: []string{"keys", "staff"}, Sites: []string{"shop.example"},
		Keys: []session.KeyHash{key.Hash()},
	})
	own, err := s.Check(t.Context(), contract.Call{Key: key})
	if err != nil || own.Policy != "keys" {
		t.Errorf("got the policy %q, %v", own.Policy, err)
	}
	for _, test := range []struct {
		policy, site string
		want         session.Code
	}{
		{"staff", "", ""}, {"default", "", session.CodeForbidden},
		{"staff", "shop.example", ""}, {"staff", "wiki.example", session.CodeForbidden},
	} {
		login := session.Login{User: "ann", Trusted: true, Policy: test.policy, Site: test.site}
		if _, err := s.Login(t.Context(), contract.Call{Key: key}, login); session.CodeOf(err) != test.want {
			t.Errorf("trusted login under %s at %q: got %v, want the code %q", test.policy, test.site, err, test.want)
		}
	}
}
