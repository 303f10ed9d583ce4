package kv_test

import (
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestMustYield_OnlyHeavyApplicationAtNodeThatIsBehind(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	shopKey, blogKey := newDjangoApplication(t, s, "shop"), newDjangoApplication(t, s, "blog")
	open := func(key session.Key) contract.Keyspace {
		conn, err := s.OpenKeyspace(t.Context(), contract.Call{Key: key}, "")
		if err != nil {
			t.Fatal(err)
		}
		return conn
	}
	push := func(key session.Key, elements int) {
		if _, err := nodetest.Exec(s, key, "rpush", slices.Repeat([]string{"x"}, 1+elements)...); err != nil {
			t.Fatal(err)
		}
	}
	shop, blog := open(shopKey), open(blogKey)
	want := func(when string, shopYields bool) {
		t.Helper()
		if shop.MustYield() != shopYields || blog.MustYield() {
			t.Errorf("%s: got %v for shop and %v for blog, want %v and false",
				when, shop.MustYield(), blog.MustYield(), shopYields)
		}
	}

	push(shopKey, 20_000)
	push(blogKey, 1)
	s.Log.SetBacklog(2)
	want("with an ordinary backlog", false)
	s.Log.SetBacklog(100)
	want("far behind", true)
	shop.Yield(t.Context())
	want("after Yield", false)

	for range 100 {
		push(shopKey, 1)
	}
	s.Log.SetBacklog(100)
	want("long after the heavy entry", false)
}
