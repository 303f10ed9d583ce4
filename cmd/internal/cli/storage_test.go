package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const (
	clusterAdminPassword = "correct-horse-battery"
	passphrase           = "a-passphrase-of-tests"
)

// startCluster runs a real single-node cluster with an operator socket and returns its configuration file. change may
// be nil.
func startCluster(t *testing.T, change func(*node.Config)) (file string, n *node.Node) {
	t.Helper()
	dir, err := os.MkdirTemp("", "hs") // socket paths must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	config := node.DefaultConfig()
	address := testutil.ReserveAddress(t)
	config.Cluster.Dir, config.Cluster.Name = filepath.Join(dir, "raft"), "one"
	config.Cluster.PeerListen, config.Cluster.GossipListen = address, "127.0.0.1:0"
	config.Cluster.Join, config.Cluster.BootstrapExpect = []string{address}, 1
	config.Hashing = auth.HasherConfig{Params: auth.Argon2Params{MemoryKiB: 64, Iterations: 1, Parallelism: 1}}
	config.Sealing = node.Sealing{Password: passphrase, Params: config.Hashing.Params}
	config.Logger = slog.New(slog.DiscardHandler)
	config.Fatal = func(err error) { t.Error(err) }
	if change != nil {
		change(&config)
	}
	if n, err = node.New(config); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := n.Shutdown(ctx); err != nil {
			t.Log(err)
		}
	})
	serveOperator(t, n, filepath.Join(dir, "operator.sock"))
	awaitReady(t, n)
	file = filepath.Join(dir, "cluster.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, "node: {data_dir: %s}\n", dir), 0o600); err != nil {
		t.Fatal(err)
	}
	return file, n
}

func serveOperator(t *testing.T, n nodetest.Service, socket string) {
	t.Helper()
	config := api.DefaultConfig()
	config.DrainDelay = 0
	config.Logger = slog.New(slog.DiscardHandler)
	server, err := api.New(config, n)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := api.ListenOperatorSocket(socket)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.ServeOperatorSocket(listener) }()
	t.Cleanup(func() {
		if err := server.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func awaitReady(t *testing.T, n *node.Node) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for n.Ready(false) != nil {
		if time.Now().After(deadline) {
			t.Fatalf("the node is not ready: %v", n.Ready(false))
		}
		time.Sleep(10 * time.Millisecond)
	}
}

var operator = contract.Call{Operator: true}

// wantSession is the expected state of a session in any cluster that holds it.
type wantSession struct {
	session.CheckResult
	key    session.Key
	sealed string
}

// populate creates sessions of every kind in a cluster.
func populate(t *testing.T, s nodetest.Service) []wantSession {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := s.PutPolicy(t.Context(), operator, "web", session.PolicyChange{
		PermanentAllowed: ptr(true),
		LimitsChange:     session.LimitsChange{MaxSessionsPerUser: ptr(50)}, IdleTimeout: ptr(time.Hour),
	})
	must(err)
	_, err = s.CreateUser(
		t.Context(),
		operator,
		session.NewUser{Name: "ada", Password: "long-enough-1", Policies: []string{"web"}},
	)
	must(err)
	_, err = s.CreateUser(t.Context(), operator, session.NewUser{Name: "gone", Password: "long-enough-2", Disabled: true})
	must(err)
	var all []wantSession
	for i := range 30 {
		l := session.Login{
			User: fmt.Sprint("guest-", i%4), Trusted: true, Policy: "web", UserAgent: "browser",
			Attributes: session.Attributes{"html": json.RawMessage(`"<&>"`), "i": json.RawMessage(fmt.Sprint(i))},
			Sealed:     session.Attributes{"token": json.RawMessage(fmt.Sprintf("%q", fmt.Sprint("secret-", i)))},
		}
		switch i % 10 {
		case 3:
			l.Permanent = true
		case 5:
			l.IdleTimeout = ptr(20 * time.Minute)
		}
		issued, err := s.Login(t.Context(), operator, l)
		must(err)
		if i%3 == 1 {
			issued, err = s.Rotate(t.Context(), contract.Call{Key: issued.Key})
			must(err)
		}
		all = append(all, wantSession{key: issued.Key, sealed: fmt.Sprint("secret-", i)})
	}
	for i, hours := range []time.Duration{3, 2, 5, 7} { // each lifetime applies to the sessions created while it is set
		_, err = s.PutPolicy(t.Context(), operator, "aged", session.PolicyChange{
			AbsoluteLifetime: ptr(hours * time.Hour), IdleTimeout: ptr(8 * time.Hour),
		})
		must(err)
		awaitNextMillisecond() // the creation time selects the policy version
		issued, err := s.Login(
			t.Context(),
			operator,
			session.Login{User: fmt.Sprint("aged-", i), Trusted: true, Policy: "aged"},
		)
		must(err)
		all = append(all, wantSession{key: issued.Key})
	}
	byPassword, err := s.Login(t.Context(), contract.Call{}, session.Login{User: "ada", Password: "long-enough-1"})
	must(err)
	all = append(all, wantSession{key: byPassword.Key})
	for i := range all {
		all[i].CheckResult, err = s.Peek(t.Context(), contract.Call{Key: all[i].key})
		must(err)
	}
	return all
}

func awaitNextMillisecond() {
	for now := time.Now().UnixMilli(); time.Now().UnixMilli() == now; {
		runtime.Gosched()
	}
}

func ptr[T any](v T) *T { return &v }

// verifySessions checks that a cluster has the state of the original one.
func verifySessions(t *testing.T, where string, s nodetest.Service, all []wantSession) {
	t.Helper()
	for i, k := range all {
		got, err := s.Peek(t.Context(), contract.Call{Key: k.key})
		if err != nil {
			t.Errorf("%s: key %d: %v", where, i, err)
			continue
		}
		want := k.CheckResult
		got.ResponseMeta, got.At = session.ResponseMeta{}, time.Time{}
		want.ResponseMeta, want.At = session.ResponseMeta{}, time.Time{}
		if fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", want) {
			t.Errorf("%s: session %d:\ngot  %+v\nwant %+v", where, i, got, want)
		}
		if k.sealed != "" && string(got.Sealed["token"]) != `"`+k.sealed+`"` {
			t.Errorf("%s: session %d: sealed %s", where, i, got.Sealed)
		}
	}
	list, err := s.ListSessions(t.Context(), operator, session.Filter{}, session.PageRequest{Limit: 1000})
	permanent, errPermanent := s.ListSessions(
		t.Context(),
		operator,
		session.Filter{Permanent: true},
		session.PageRequest{Limit: 1000},
	)
	if got := len(list.Items) + len(permanent.Items); err != nil || errPermanent != nil || got != len(all) {
		t.Errorf("%s: got %d sessions, want %d: %v %v", where, got, len(all), err, errPermanent)
	}
	gone := session.Login{User: "gone", Password: "long-enough-2"}
	if _, err := s.Login(t.Context(), contract.Call{}, gone); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("%s: a disabled user logs in: %v", where, err)
	}
}
