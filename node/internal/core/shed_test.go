package core_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const commitTime = 20 * time.Millisecond // a capacity of 50 writes a second

// tenants are the users and applications of one server.
type tenants struct {
	*nodetest.Server
	ann, bob, shop, blog session.Key
}

func newTenants(t *testing.T) *tenants {
	s := &tenants{Server: nodetest.New(t, nodetest.Options{})}
	s.ann, s.bob = s.AddUser(t, "ann", "correct horse 1"), s.AddUser(t, "bob", "correct horse 2")
	for name, key := range map[string]*session.Key{"shop": &s.shop, "blog": &s.blog} {
		created, err := s.CreateApplication(t.Context(), contract.Call{Operator: true}, session.Application{Name: name})
		if err != nil {
			t.Fatal(err)
		}
		*key = created.Key
	}
	nodetest.SaveSession(t, s, s.shop, "leaving", "cy")
	s.Log.SetCommitTime(commitTime)
	return s
}

func (s *tenants) exec(key session.Key, name string, args ...string) error {
	reply, err := nodetest.Exec(s, key, name, args...)
	if err == nil && reply.Kind == keyspace.KindError {
		return errors.New(reply.Str)
	}
	return err
}

func (s *tenants) patch(t *testing.T, key session.Key, n int) error {
	patch := session.AttributePatch{"n": json.RawMessage(fmt.Sprint(n))}
	_, err := s.PatchPreferences(t.Context(), contract.Call{Key: key}, patch)
	return err
}

// One principal offers five times the capacity. Time is simulated.
func TestOverload_SparesOthersAndNamesItsCause(t *testing.T) {
	t.Parallel()
	const increment = "return redis.call('incr', KEYS[1])"
	for name, c := range map[string]struct {
		write func(t *testing.T, s *tenants, n int) error
		cause session.ShedRequests
	}{
		"an application's writes": {
			func(_ *testing.T, s *tenants, n int) error { return s.exec(s.shop, "set", "cache", fmt.Sprint(n)) },
			session.ShedRequests{Application: "shop"},
		},
		"an application's scripts": {
			func(_ *testing.T, s *tenants, n int) error {
				return s.exec(s.shop, "eval", increment, "1", fmt.Sprint(n))
			},
			session.ShedRequests{Application: "shop"},
		},
		"a user's writes": {
			func(t *testing.T, s *tenants, n int) error { return s.patch(t, s.ann, n) }, session.ShedRequests{User: "ann"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newTenants(t)
				var served, shed atomic.Uint64
				var flood sync.WaitGroup
				flood.Go(func() {
					for n := range 1500 {
						flood.Go(func() {
							switch err := c.write(t, s, n); {
							case err == nil:
								served.Add(1)
							case session.CodeOf(err) == session.CodeOverloaded:
								shed.Add(1)
							default:
								t.Errorf("got %v, want success or overloaded", err)
							}
						})
						time.Sleep(commitTime / 5)
					}
				})
				time.Sleep(3 * time.Second)
				s.checkOthersAreServed(t)
				flood.Wait()
				if served.Load() < 240 {
					t.Errorf("served %d writes in 6 s, want at least 80%% of 300", served.Load())
				}
				s.checkCauseIsNamed(t, c.cause, shed.Load())
			})
		})
	}
}

func (s *tenants) checkOthersAreServed(t *testing.T) {
	for _, request := range []struct {
		name string
		do   func() error
	}{
		{"another application's write", func() error { return s.exec(s.blog, "set", "k", "v") }},
		{"another user's write", func() error { return s.patch(t, s.bob, 1) }},
		{"the application's read", func() error { return s.exec(s.shop, "get", "cache") }},
		{"the application's logout", func() error { return s.exec(s.shop, "del", fmt.Sprintf("sess:%032s", "leaving")) }},
		{"a revocation by the user", func() error {
			others := session.UserSessionFilter{ExceptCurrent: true}
			_, err := s.RevokeUserSessions(t.Context(), contract.Call{Key: s.ann}, "ann", others)
			return err
		}},
	} {
		began := time.Now()
		if err := request.do(); err != nil || time.Since(began) > 10*commitTime {
			t.Errorf("%s: got %v after %v, want success behind no backlog", request.name, err, time.Since(began))
		}
	}
}

func (s *tenants) checkCauseIsNamed(t *testing.T, want session.ShedRequests, count uint64) {
	named := func() []session.ShedRequests {
		status, err := s.ClusterStatus(t.Context(), contract.Call{Operator: true})
		if err != nil {
			t.Fatal(err)
		}
		return status.Shed
	}
	got := named()
	if len(got) != 1 || got[0].Application != want.Application || got[0].User != want.User || got[0].Count != count {
		t.Errorf("got %+v, want %d requests of %+v", got, count, want)
	}
	time.Sleep(6 * time.Minute)
	if got := named(); len(got) > 0 {
		t.Errorf("got %+v after six quiet minutes, want nothing", got)
	}
}

func TestLargeWrite_DoesNotWaitForAnotherApplication(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newTenants(t)
		larger := make(chan error, 1)
		go func() { larger <- s.exec(s.shop, "set", "cache", strings.Repeat("x", 3<<20)) }()
		time.Sleep(2 * commitTime)
		if err := s.exec(s.blog, "set", "cache", strings.Repeat("y", 300<<10)); err != nil || len(larger) > 0 {
			t.Errorf("the smaller write: got %v, and %d writes ended before it; want neither", err, len(larger))
		}
		if err := <-larger; err != nil {
			t.Errorf("the larger write: %v", err)
		}
	})
}
