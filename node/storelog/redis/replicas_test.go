//go:build integration

package redis_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
	"github.com/hydrastore/hydrastore/session"
)

// startPair starts a master and its replica.
func startPair(t testing.TB, o redistest.Options) (master, replica *redistest.Server) {
	t.Helper()
	master = startServer(t, o)
	o.Master = master
	replica = startServer(t, o)
	for end := time.Now().Add(waitTimeout); !replica.HasInfoLine(t.Context(),
		"master_link_status:up"); <-time.After(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the replica does not follow")
		}
	}
	return master, replica
}

// getAt reads from one server and disconnects, because it may be paused later.
func getAt(t *testing.T, server *redistest.Server, id string) storelog.Record {
	t.Helper()
	s := open(t, redis.Config{Address: server.Address()})
	defer s.Close()
	return get(t, s, id)
}

// While the replica is paused, no write is acknowledged and no unreplicated data is returned. The store recovers with
// the replica.
func TestWaitReplicas_PausedReplica(t *testing.T) {
	t.Parallel()
	master, replica := startPair(t, redistest.Options{})
	c := withFastHealthChecks(redis.Config{Address: master.Address(), WaitReplicas: 1, Timeout: 300 * time.Millisecond})
	s := open(t, c)
	eager := open(t, redis.Config{Address: master.Address()})
	awaitReady(t, s)
	var version, doomed string
	testutil.Eventually(t, "writes", func() (done bool) { // a busy machine may be slower than the timeout
		var err error
		version, err = s.Put(t.Context(), "ada", []byte("one"), get(t, eager, "ada").Version)
		return err == nil
	})
	if r := getAt(t, replica, "ada"); r.Version != version {
		t.Errorf("the replica has %q of what was acknowledged, want version %q", r.Version, version)
	}
	doomed = put(t, eager, "doomed", "one", "")

	if err := replica.Pause(); err != nil {
		t.Fatal(err)
	}
	_, err := s.Put(t.Context(), "bob", []byte("two"), "")
	wantUnreplicated(t, "create", err)
	_, err = s.Put(t.Context(), "ada", []byte("two"), version)
	wantUnreplicated(t, "replace", err)
	wantUnreplicated(t, "delete", s.Delete(t.Context(), "doomed", doomed))
	if get(t, eager, "bob").Version == "" || get(t, eager, "ada").Version == version ||
		get(t, eager, "doomed").Version != "" {
		t.Error("the writes were not done at the master: this test tests nothing")
	}
	// No result depends on data that the replica may lack.
	if err := s.Delete(t.Context(), "doomed", doomed); err == nil || errors.Is(err, storelog.ErrChanged) {
		t.Errorf("delete again: %v", err)
	}
	_, err = s.Put(t.Context(), "ada", []byte("three"), version)
	wantCode(t, "replace what has changed", err, session.CodeUnavailable)
	_, _, err = s.Get(t.Context(), "doomed")
	wantCode(t, "get", err, session.CodeUnavailable)
	_, _, err = s.Scan(t.Context(), "", 10)
	wantCode(t, "scan", err, session.CodeUnavailable)
	testutil.Eventually(t, "not ready", func() bool { return s.Ready() != nil })
	wantCode(t, "ready", s.Ready(), session.CodeUnavailable)
	if text := s.Ready().Error(); !strings.Contains(
		text,
		"only 0 of the 1 replicas that storage.wait_replicas asks for",
	) {
		t.Errorf("not ready: %s", text)
	}

	if err := replica.Continue(); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, s)
	testutil.Eventually(t, "writes again", func() bool {
		_, err := s.Put(t.Context(), "ada", []byte("four"), get(t, eager, "ada").Version)
		return err == nil
	})
	if page, _, err := s.Scan(t.Context(), "", 10); err != nil || len(page) != 2 {
		t.Errorf("scan: %d records, %v", len(page), err)
	}
}

// wantUnreplicated checks the error of a write that the replica may lack. On a slow machine it may be a timeout
// instead.
func wantUnreplicated(t *testing.T, what string, err error) {
	t.Helper()
	wantCode(t, what, err, session.CodeOutcomeUnknown)
	if err != nil && !strings.Contains(err.Error(), "its replicas are not known to have it") &&
		!strings.Contains(err.Error(), "did not respond") {
		t.Errorf("%s: %v", what, err)
	}
}

// A write whose reply was lost recognizes its first attempt, and is acknowledged only when the replica has it.
func TestWaitReplicas_RetriedWriteWaits(t *testing.T) {
	t.Parallel()
	master, replica := startPair(t, redistest.Options{})
	way := startLossyProxy(t, master.Address())
	s := open(t, redis.Config{Address: way.address(), WaitReplicas: 1, Timeout: time.Second})
	eager := open(t, redis.Config{Address: master.Address()})
	awaitReady(t, s)
	var first string
	testutil.Eventually(t, "a lost reply", func() bool {
		way.dropReplies(1, "precious", nil)
		var err error
		first, err = s.Put(t.Context(), "ada", []byte("precious"), get(t, eager, "ada").Version)
		return err == nil
	})
	if r := getAt(t, replica, "ada"); r.Version != first {
		t.Errorf("the replica has %q of what was acknowledged at the second try, want version %q", r.Version, first)
	}
	if err := replica.Pause(); err != nil {
		t.Fatal(err)
	}
	way.dropReplies(1, "precious", nil)
	_, err := s.Put(t.Context(), "ada", []byte("precious too"), first)
	wantCode(t, "repeated while the replica is silent", err, session.CodeOutcomeUnknown)
	if r := get(t, eager, "ada"); string(r.Value) != "precious too" {
		t.Errorf("at the master: %q", r.Value)
	}
}

// A master with too few replicas is not ready and acknowledges nothing, and the error gives the reason.
func TestWaitReplicas_TooFewReplicas(t *testing.T) {
	t.Parallel()
	master, _ := startPair(t, redistest.Options{})
	c := withFastHealthChecks(redis.Config{Address: master.Address(), WaitReplicas: 2, Timeout: 300 * time.Millisecond})
	s := open(t, c)
	testutil.Eventually(t, "the reason", func() bool {
		err := s.Ready()
		return err != nil && strings.Contains(err.Error(), "only 1 of the 2 replicas that storage.wait_replicas asks for")
	})
	_, err := s.Put(t.Context(), "ada", []byte("one"), "")
	wantCode(t, "put", err, session.CodeOutcomeUnknown)
	_, _, err = s.Get(t.Context(), "ada")
	wantCode(t, "get", err, session.CodeUnavailable)
	startServer(t, redistest.Options{Master: master})
	awaitReady(t, s)
}

// With WaitReplicas, reads and deletions still work when Redis is full.
func TestWaitReplicas_FullRedis(t *testing.T) {
	t.Parallel()
	master, _ := startPair(t, redistest.Options{})
	s := open(t, redis.Config{Address: master.Address(), WaitReplicas: 1})
	awaitReady(t, s)
	version := put(t, s, "ada", "one", "")
	if err := rawClient(t, &goredis.Options{Addr: master.Address()}).ConfigSet(t.Context(), "maxmemory",
		"1mb").Err(); err != nil {
		t.Fatal(err)
	}
	_, err := s.Put(t.Context(), "bob", []byte("two"), "")
	wantCode(t, "create", err, session.CodeOverloaded)
	late := open(t, redis.Config{Address: master.Address(), WaitReplicas: 1})
	awaitReady(t, late)
	if r := get(t, late, "ada"); r.Version != version {
		t.Errorf("got %+v", r)
	}
	if err := s.Delete(t.Context(), "ada", version); err != nil {
		t.Errorf("delete: %v", err)
	}
}

// The documented permissions are sufficient with replicas, and missing ones are reported.
func TestWaitReplicas_Permissions(t *testing.T) {
	t.Parallel()
	for _, waits := range []bool{true, false} {
		master, _ := startPair(t, redistest.Options{})
		permissions := redis.Permissions
		if waits {
			permissions += " " + redis.WaitPermissions
		}
		rules := append(
			[]string{"on", ">" + redistest.Password, "~hydrastore:*", "resetchannels"},
			strings.Fields(permissions)...)
		if err := rawClient(t, &goredis.Options{Addr: master.Address()}).ACLSetUser(t.Context(), redistest.User,
			rules...).Err(); err != nil {
			t.Fatal(err)
		}
		s := open(
			t,
			redis.Config{Address: master.Address(), User: redistest.User, Password: redistest.Password, WaitReplicas: 1},
		)
		if !waits {
			if err := s.Ready(); err == nil ||
				(!strings.Contains(err.Error(), "can't run this command") &&
					!strings.Contains(err.Error(), "no permissions to run")) { // Redis 7, 8
				t.Errorf("ready without the permission to wait: %v", err)
			}
			continue
		}
		awaitReady(t, s)
		version := put(t, s, "ada", "one", "")
		get(t, s, "ada")
		if err := s.Delete(t.Context(), "ada", version); err != nil {
			t.Errorf("delete: %v", err)
		}
		if _, _, err := s.Scan(t.Context(), "", 10); err != nil {
			t.Errorf("scan: %v", err)
		}
	}
}

// A master that does not know that its replica was promoted serves nothing with WaitReplicas, and everything without.
func TestWaitReplicas_PartitionedMaster(t *testing.T) {
	t.Parallel()
	master, replica := startPair(t, redistest.Options{})
	waiting := open(t,
		withFastHealthChecks(redis.Config{Address: master.Address(), WaitReplicas: 1, Timeout: 300 * time.Millisecond}))
	eager := open(t, redis.Config{Address: master.Address()})
	awaitReady(t, waiting)
	version := put(t, eager, "ada", "one", "")
	if err := rawClient(t, &goredis.Options{Addr: replica.Address()}).ReplicaOf(t.Context(), "no",
		"one").Err(); err != nil {
		t.Fatal(err)
	}
	successor := open(t, redis.Config{Address: replica.Address()})
	if err := successor.Delete(t.Context(), "ada", version); err != nil {
		t.Fatal(err)
	}
	if r := get(t, eager, "ada"); r.Version != version {
		t.Errorf("a store without WaitReplicas finds %+v: the master is not partitioned", r)
	}
	_, _, err := waiting.Get(t.Context(), "ada")
	wantCode(t, "get", err, session.CodeUnavailable)
	_, err = waiting.Put(t.Context(), "bob", []byte("one"), "")
	wantCode(t, "put", err, session.CodeOutcomeUnknown)
	testutil.Eventually(t, "not ready", func() bool { return waiting.Ready() != nil })
}
