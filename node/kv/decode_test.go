package kv_test

import (
	"bytes"
	"compress/zlib"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const djangoKey = ":1:django.contrib.sessions.cacheabcdefghijklmnopqrstuvwxyz012345"

// djangoSession returns a compressed session of the user 42 that also holds the given number of empty lists.
func djangoSession(lists int) string {
	var out bytes.Buffer
	w := zlib.NewWriter(&out)
	w.Write([]byte("\x80\x04}(N(" + strings.Repeat("]", lists) + "l\x8c\x0d_auth_user_idK*u."))
	w.Close()
	return out.String()
}

func newDjangoApplication(t *testing.T, s *nodetest.Server, name string) session.Key {
	t.Helper()
	created, err := s.CreateApplication(t.Context(), operator, session.Application{Name: name, Framework: "django"})
	if err != nil {
		t.Fatal(err)
	}
	return created.Key
}

func TestDecode_RejectsValueBeyondLimit(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	shop := newDjangoApplication(t, s, "shop")
	for _, command := range [][]string{
		{"set", djangoKey, djangoSession(1_000_000)},
		{"eval", "return redis.call('set', KEYS[1], ARGV[1])", "1", djangoKey, djangoSession(1_000_000)},
	} {
		_, err := nodetest.Exec(s, shop, command[0], command[1:]...)
		if e, _ := errors.AsType[keyspace.Error](err); !strings.HasPrefix(string(e), "TOOLARGE decoding") {
			t.Errorf("%s: got %v, want TOOLARGE", command[0], err)
		}
	}
	if _, err := nodetest.Exec(s, shop, "set", djangoKey, djangoSession(100_000)); err != nil {
		t.Fatal(err)
	}
	list, err := s.ListSessions(t.Context(), operator, session.Filter{User: "shop/42"}, session.PageRequest{})
	if err != nil || len(list.Items) != 1 {
		t.Errorf("got %d sessions of the large value's user and %v, want 1", len(list.Items), err)
	}
}

func TestDecode_LargeValuesWaitForTheirApplicationsSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.New(t, nodetest.Options{})
		open := func(name string) contract.Keyspace {
			k, err := s.OpenKeyspace(t.Context(), contract.Call{Key: newDjangoApplication(t, s, name)}, "")
			if err != nil {
				t.Fatal(err)
			}
			return k
		}
		save := func(k contract.Keyspace, lists int) session.Code {
			set := contract.Command{Name: "set", Args: []string{djangoKey, djangoSession(lists)}}
			return session.CodeOf(k.Exec(t.Context(), []contract.Transaction{{Commands: []contract.Command{set}}})[0].Err)
		}
		shop, blog := open("shop"), open("blog")
		defer kv.HoldDecodeSlot(t, shop)()
		if got := save(shop, 100_000); got != session.CodeOverloaded {
			t.Errorf("a second large value: got %q, want overloaded", got)
		}
		if small, other := save(shop, 10), save(blog, 100_000); small != "" || other != "" {
			t.Errorf("got %q for a small value, and %q for another application's large one", small, other)
		}
	})
}
