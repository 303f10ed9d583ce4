//go:build integration

package redis_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
	"github.com/hydrastore/hydrastore/session"
)

// Reads and writes together stay within MaxConnections, and reads can use all of them.
func TestMaxConnections(t *testing.T) {
	t.Parallel()
	const limit, callers = 12, 40
	server := startServer(t, redistest.Options{})
	s := open(t, redis.Config{Address: server.Address(), MaxConnections: limit})
	awaitReady(t, s)
	client := rawClient(t, &goredis.Options{Addr: server.Address(), PoolSize: 1})
	connections := func() int {
		list, err := client.ClientList(t.Context()).Result()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(list, "id=") - 1 // minus this client
	}
	// Each blocked call needs its own connection.
	if err := client.ClientPause(t.Context(), 2*time.Second).Err(); err != nil {
		t.Fatal(err)
	}
	var work sync.WaitGroup
	for range callers {
		work.Go(func() {
			if _, _, err := s.Get(t.Context(), "ada"); err != nil {
				t.Errorf("get: %v", err)
			}
		})
	}
	work.Wait()
	if got := connections(); got != limit {
		t.Errorf("%d reads at once had %d connections, want %d", callers, got, limit)
	}
	for i := range callers {
		work.Go(func() {
			if _, err := s.Put(t.Context(), fmt.Sprint(i), []byte("v"), ""); err != nil {
				t.Errorf("put: %v", err)
			}
		})
	}
	work.Wait()
	if got := connections(); got > limit {
		t.Errorf("%d connections, want %d at most", got, limit)
	}
}

// Certificates are verified, and only a user with the documented permissions can use the store.
func TestOpen_TLSAndACL(t *testing.T) {
	t.Parallel()
	server := startServer(t, redistest.Options{TLS: true, WithUser: true, AppendOnly: true})
	pem, err := os.ReadFile(server.CAFile())
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	good := redis.Config{
		Address:  server.Address(),
		User:     redistest.User,
		Password: redistest.Password,
		TLS:      &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
	}

	s := open(t, good)
	awaitReady(t, s)
	version := put(t, s, "ada", "one", "")
	if r := get(t, s, "ada"); string(r.Value) != "one" || r.Version != version {
		t.Errorf("got %+v", r)
	}
	if page, _, err := s.Scan(t.Context(), "", 10); err != nil || len(page) != 1 {
		t.Errorf("scan: %+v, %v", page, err)
	}
	server.Stop()
	if err := server.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the record is there after a restart", func() bool {
		got, _, err := s.Get(t.Context(), "ada")
		return err == nil && got[0].Version == version
	})

	for what, spoil := range map[string]func(*redis.Config){
		"an unknown authority": func(c *redis.Config) { c.TLS = &tls.Config{MinVersion: tls.VersionTLS12} },
		"no TLS":               func(c *redis.Config) { c.TLS = nil },
		"a wrong password":     func(c *redis.Config) { c.Password = "not-the-password" },
		"no user":              func(c *redis.Config) { c.User, c.Password = "", "" },
		"keys of others":       func(c *redis.Config) { c.Prefix = "others" },
	} {
		c := good
		spoil(&c)
		s := open(t, c)
		_, _, err := s.Get(t.Context(), "ada")
		wantCode(t, what, err, session.CodeUnavailable)
		wantCode(t, what+", ready", s.Ready(), session.CodeUnavailable)
		if text := fmt.Sprint(err, s.Ready()); strings.Contains(text, c.Password) && c.Password != "" {
			t.Errorf("%s: the error contains the password: %s", what, text)
		}
	}
}

// Redis drops its script cache when it restarts.
func TestScripts_ResentAfterRestart(t *testing.T) {
	t.Parallel()
	server := startServer(t, redistest.Options{})
	s := open(t, redis.Config{Address: server.Address()})
	version := put(t, s, "ada", "one", "")
	if err := rawClient(t, &goredis.Options{Addr: server.Address()}).ScriptFlush(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	version = put(t, s, "ada", "two", version)
	if err := rawClient(t, &goredis.Options{Addr: server.Address()}).ScriptFlush(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	if err := s.Delete(t.Context(), "ada", version); err != nil {
		t.Errorf("delete: %v", err)
	}
}

// A write whose reply is lost is retried and recognizes its first attempt. If another writer intervened, the outcome is
// unknown.
func TestWrite_LostReplies(t *testing.T) {
	t.Parallel()
	server := startServer(t, redistest.Options{})
	way := startLossyProxy(t, server.Address())
	s := open(t, redis.Config{Address: way.address()})
	other := open(t, redis.Config{Address: server.Address()})
	awaitReady(t, s)

	way.dropReplies(2, "precious", nil)
	first := put(t, s, "ada", "precious", "")
	if r := get(t, other, "ada"); r.Version != first || string(r.Value) != "precious" {
		t.Errorf("after two lost replies: got %+v, want version %q", r, first)
	}

	way.dropReplies(3, "precious", nil)
	_, err := s.Put(t.Context(), "ada", []byte("precious too"), first)
	wantCode(t, "all replies lost", err, session.CodeOutcomeUnknown)
	now := get(t, other, "ada")
	if string(now.Value) != "precious too" {
		t.Fatalf("got %q", now.Value)
	}

	way.dropReplies(1, "precious", func() { put(t, other, "ada", "another's", get(t, other, "ada").Version) })
	_, err = s.Put(t.Context(), "ada", []byte("precious again"), now.Version)
	wantCode(t, "changed by another writer after the reply was lost", err, session.CodeOutcomeUnknown)
	if r := get(t, other, "ada"); string(r.Value) != "another's" {
		t.Errorf("the repeated write has undone another's: %q", r.Value)
	}

	if err := s.Delete(t.Context(), "bob", put(t, s, "bob", "v", "")); err != nil { // this loads the script
		t.Fatal(err)
	}
	version := get(t, other, "ada").Version
	way.dropReplies(1, version, nil)
	wantCode(t, "delete", s.Delete(t.Context(), "ada", version), session.CodeOutcomeUnknown)
	if r := get(t, other, "ada"); r.Version != "" {
		t.Errorf("after delete: %+v", r)
	}
	way.dropReplies(2, "get", nil)
	if r := get(t, s, "ada"); r.Version != "" {
		t.Errorf("a read whose replies were lost: %+v", r)
	}
}

// While Redis is down or paused, every call fails quickly with an accurate code. The store recovers afterwards.
func TestStore_RedisDown(t *testing.T) {
	t.Parallel()
	server := startServer(t, redistest.Options{AppendOnly: true})
	c := withFastHealthChecks(
		redis.Config{Address: server.Address(), Timeout: 200 * time.Millisecond, DialTimeout: 200 * time.Millisecond},
	)
	s, steady := open(t, c), open(t, redis.Config{Address: server.Address()})
	version := put(t, steady, "ada", "one", "")
	awaitReady(t, s)
	calls := func(what string, codes ...session.Code) {
		t.Helper()
		begin := time.Now()
		_, _, err := s.Get(t.Context(), "ada")
		wantCode(t, what+": get", err, session.CodeUnavailable)
		_, _, err = s.Scan(t.Context(), "", 1)
		wantCode(t, what+": scan", err, session.CodeUnavailable)
		_, err = s.Put(t.Context(), "bob", []byte("two"), "")
		wantCode(t, what+": put", err, codes...)
		wantCode(t, what+": delete", s.Delete(t.Context(), "ada", "0123456789012345678901"), codes...)
		if took := time.Since(begin); took > waitTimeout/2 {
			t.Errorf("%s: four calls took %v", what, took)
		}
		testutil.Eventually(t, what+": not ready", func() bool { return s.Ready() != nil })
	}

	if err := server.Pause(); err != nil {
		t.Fatal(err)
	}
	calls("silent", session.CodeOutcomeUnknown)
	if err := server.Continue(); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, s)

	server.Stop()
	// dead pooled connections are detected before that
	testutil.Eventually(t, "not ready", func() bool { return s.Ready() != nil })
	calls("gone", session.CodeUnavailable)
	late := open(t, c) // a node that starts while Redis is down
	wantCode(t, "opened while Redis is away", late.Ready(), session.CodeUnavailable)
	if err := server.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, s)
	awaitReady(t, late)
	if r := get(t, steady, "ada"); string(r.Value) != "one" || r.Version != version {
		t.Errorf("after the restart: %+v", r)
	}
	// as quickly as before
	for what, back := range map[string]*redis.Store{"the one that saw it go": s, "the late one": late} {
		testutil.Eventually(t, what+" writes again", func() bool {
			_, err := back.Put(t.Context(), "ada", []byte("three"), get(t, steady, "ada").Version)
			return err == nil
		})
	}
}

// A server that evicts keys would lose accounts and sessions.
func TestProbe_RejectsEvictionPolicy(t *testing.T) {
	t.Parallel()
	server := startServer(t, redistest.Options{Lines: []string{"maxmemory 100mb", "maxmemory-policy allkeys-lru"}})
	s := open(t, redis.Config{Address: server.Address()})
	_, err := s.Put(t.Context(), "ada", []byte("v"), "")
	wantCode(t, "put", err, session.CodeUnavailable)
	_, _, err = s.Get(t.Context(), "ada")
	wantCode(t, "get", err, session.CodeUnavailable)
	wantCode(t, "ready", s.Ready(), session.CodeUnavailable)
	if !strings.Contains(err.Error(), "noeviction") {
		t.Errorf("the error does not say what to do: %v", err)
	}
	if n, err := rawClient(t, &goredis.Options{Addr: server.Address()}).DBSize(t.Context()).Result(); err != nil ||
		n != 0 {
		t.Errorf("%d keys were written, %v", n, err)
	}
}

// A Redis whose default user lacks permissions silently skips transactions at startup. No record is lost, because none
// is written in a transaction.
func TestStore_SurvivesSkippedTransactions(t *testing.T) {
	t.Parallel()
	server := startServer(t, redistest.Options{AppendOnly: true, WithUser: true, Lines: []string{"user default off"}})
	s := open(t,
		withFastHealthChecks(redis.Config{Address: server.Address(), User: redistest.User, Password: redistest.Password}))
	awaitReady(t, s)
	head, last := put(t, s, "head", "one", ""), put(t, s, "entry/1", "one", "")
	head = put(t, s, "head", "two", head)
	server.Stop()
	testutil.Eventually(t, "not ready", func() bool { return s.Ready() != nil })
	if err := server.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitReady(t, s)
	if r := get(t, s, "head"); r.Version != head {
		t.Errorf("after the restart: %+v, want version %q", r, head)
	}
	if page, _, err := s.Scan(t.Context(), "", 10); err != nil || len(page) != 2 || page[0].Version != last {
		t.Errorf("scan: %+v, %v", page, err)
	}
}

// A full server rejects writes atomically and still serves reads.
func TestStore_FullRedis(t *testing.T) {
	t.Parallel()
	server := startServer(t, redistest.Options{})
	s := open(t, redis.Config{Address: server.Address()})
	version := put(t, s, "ada", "one", "")
	client := rawClient(t, &goredis.Options{Addr: server.Address()})
	if err := client.ConfigSet(t.Context(), "maxmemory", "1mb").Err(); err != nil {
		t.Fatal(err)
	}
	_, err := s.Put(t.Context(), "bob", []byte("two"), "")
	wantCode(t, "create", err, session.CodeOverloaded)
	_, err = s.Put(t.Context(), "ada", []byte("two"), version)
	wantCode(t, "replace", err, session.CodeOverloaded)
	if r := get(t, s, "ada"); r.Version != version || string(r.Value) != "one" {
		t.Errorf("got %+v", r)
	}
	if page, _, err := s.Scan(t.Context(), "", 10); err != nil || len(page) != 1 {
		t.Errorf("scan: %+v, %v", page, err)
	}
	if _, err := s.Put(t.Context(), "part", []byte("three"), "", storelog.IgnoreMemoryLimit); err != nil {
		t.Errorf("create beyond the limit: %v", err)
	}
	late := open(t, redis.Config{Address: server.Address()})
	if free := late.FreeBytes(); free != 0 {
		t.Errorf("%d bytes are free, want 0", free)
	}
	if err := late.Ready(); err != nil {
		t.Errorf("a full server knows the sessions that it has: %v", err)
	}
	if r := get(t, late, "ada"); r.Version != version {
		t.Errorf("at another node: %+v", r)
	}
	if err := s.Delete(t.Context(), "ada", version); err != nil {
		t.Errorf("a full server must let records go: %v", err)
	}
}

// The quotas of applications follow the capacity, so it must also follow a change at run time.
func TestStore_CapacityIsMaxmemory(t *testing.T) {
	t.Parallel()
	server := startServer(t, redistest.Options{Lines: []string{"maxmemory 64mb"}})
	s := open(t, withFastHealthChecks(redis.Config{Address: server.Address()}))
	if got := s.CapacityBytes(); got != 64<<20 {
		t.Errorf("got %d bytes at the start, want 64 MiB", got)
	}
	client := rawClient(t, &goredis.Options{Addr: server.Address()})
	for setting, want := range map[string]int64{"128mb": 128 << 20, "0": storelog.Unlimited} {
		if err := client.ConfigSet(t.Context(), "maxmemory", setting).Err(); err != nil {
			t.Fatal(err)
		}
		testutil.Eventually(t, "the capacity for maxmemory "+setting, func() bool { return s.CapacityBytes() == want })
	}
}

// A write to a replica fails with a definite error.
func TestStore_ReadOnlyReplica(t *testing.T) {
	t.Parallel()
	master := startServer(t, redistest.Options{})
	replica := startServer(t, redistest.Options{Lines: []string{"replicaof 127.0.0.1 " + master.Port()}})
	s := open(t, redis.Config{Address: replica.Address()})
	_, err := s.Put(t.Context(), "ada", []byte("v"), "")
	wantCode(t, "put", err, session.CodeUnavailable)
	wantCode(t, "ready", s.Ready(), session.CodeUnavailable)
}

// A foreign value under a record's key is neither returned nor replaced.
func TestStore_ForeignValue(t *testing.T) {
	t.Parallel()
	server := startServer(t, redistest.Options{})
	s := open(t, redis.Config{Address: server.Address()})
	put(t, s, "ada", "v", "")
	client := rawClient(t, &goredis.Options{Addr: server.Address()})
	keys, err := client.Keys(t.Context(), "hydrastore:{log}:ada").Result()
	if err != nil || len(keys) != 1 {
		t.Fatalf("keys: %q, %v", keys, err)
	}
	if err := client.Set(t.Context(), keys[0], "short", 0).Err(); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Get(t.Context(), "ada"); session.CodeOf(err) != session.CodeInternal {
		t.Errorf("get: %v", err)
	}
	if _, err := s.Put(t.Context(), "ada", []byte("v"), ""); !errors.Is(err, storelog.ErrChanged) {
		t.Errorf("put: %v", err)
	}
}
