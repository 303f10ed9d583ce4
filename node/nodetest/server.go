// Package nodetest runs the real service over an in-memory log, for tests of the protocols and other callers. Time
// advances only when a test advances it.
package nodetest

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/node/events"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/node/wiring"
	"github.com/hydrastore/hydrastore/session"
)

const (
	waitTimeout   = time.Minute // bounds every wait; a passing test needs far less
	pollInterval  = 100 * time.Microsecond
	touchInterval = 250 * time.Millisecond // as on a node
)

// T is the part of *testing.T that a Server needs.
type T interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
	Cleanup(func())
}

// Options configures a Server. The zero value is valid.
type Options struct {
	Passphrase          string           // seals attributes and credentials; "" = no sealing
	PreviousPassphrases []string         // whose sealed values can still be opened
	AdminPassword       string           // of the user "admin"; "" = there is none
	Policies            []session.Policy // in addition to "default"
	Others              []session.Member
	Age                 time.Duration // the data age that local reads report
	NodeLocalSessions   bool          // it serves no sessions but its own, as with storage.shared_sessions: false
	PendingTouches      int           // maximum; 0 = 1,024
	PasswordRules       passwordpolicy.Rules
	ProviderPrefixes    []string             // of the names of the users of identity providers
	Authenticators      []auth.Authenticator // for users without a local password
	Logger              *slog.Logger         // nil = discard the log output
	// Before is a server to stop and whose log to continue; nil = a new log.
	Before *Server
	// AuditFile is the path of the audit log that History reads; "" = none.
	AuditFile string
	// History replaces the audit log for history queries; nil = use AuditFile.
	History func(context.Context, session.HistoryQuery) (session.HistoryPage, error)
}

// Server is a service over an in-memory log.
type Server struct {
	*wiring.Services
	Log     *Log
	Sealing *sealing.Keyring
	stop    func()

	hook  atomic.Pointer[Hook]
	ready atomic.Pointer[error]
}

// Start returns the initial time of every new log.
func Start() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 678_000_000, time.UTC) }

// CheapParams returns minimal hashing costs, to keep tests fast.
func CheapParams() auth.Argon2Params {
	return auth.Argon2Params{MemoryKiB: 8, Iterations: 1, Parallelism: 1}
}

// New starts a server and waits until it is ready. It stops when the test ends.
func New(t T, o Options) *Server {
	t.Helper()
	hasher, err := auth.NewHasher(auth.HasherConfig{Params: CheapParams()})
	if err != nil {
		t.Fatalf("create a hasher: %v", err)
	}
	s := &Server{}
	var before *Log
	if o.Before != nil {
		o.Before.stop()
		before = o.Before.Log
	}
	logger := cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	auditor := openAuditLog(t, o.AuditFile, logger)
	s.Log = newLog(o, func(a *fsm.ApplyResult) {
		s.OnApply(a)
		auditor.entry(a)
	}, before)
	if o.History == nil {
		o.History = auditor.history()
	}
	ring := sealing.New(sealing.Config{
		Sealing: auth.SealingConfig{Password: o.Passphrase, Previous: o.PreviousPassphrases, Params: CheapParams()},
		Random:  rand.Reader, Timeout: waitTimeout, Logger: logger,
		Fatal: func(err error) { t.Errorf("the service must stop: %v", err) },
	}, s.Log.machine, s.Log, s.Log)
	owner := ""
	if o.NodeLocalSessions {
		owner = nodeID
	}
	s.Services = wiring.New(wiring.Config{
		FSM: s.Log.machine, Log: s.Log, Cluster: s.Log, Sealing: ring,
		Owner:          owner,
		RequestTimeout: waitTimeout, MaxStale: waitTimeout, CommandBytes: 1 << 19,
		PendingTouches: cmp.Or(o.PendingTouches, 1<<10), TouchInterval: touchInterval,
		LocalAttributeBytes: 1 << 20,
		EventBytes:          events.MinBytes, MaxSubscribers: 4,
		Attributes: contract.DefaultAttributeLimits(),
		Policies:   append([]session.Policy{contract.DefaultPolicy()}, o.Policies...), AdminPassword: o.AdminPassword,
		PasswordRules: o.PasswordRules, SetupPage: SetupPage, ProviderPrefixes: o.ProviderPrefixes,
		Hasher: hasher, Authenticators: o.Authenticators, Throttle: auth.DefaultLoginThrottle(),
		History: o.History, ReportFailures: o.AuditFile != "",
		Monotonic: func() time.Duration { return s.Now().Sub(Start()) }, Random: rand.Reader, Logger: logger,
	})
	s.Sealing = ring
	s.Log.flushTouches = s.FlushTouches
	s.run(t, ring)
	return s
}

// run starts the background work of a node and waits until the service is ready.
func (s *Server) run(t T, ring *sealing.Keyring) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { s.SeedDefaults(ctx) })
	work.Go(func() { ring.Run(ctx) })
	s.stop = sync.OnceFunc(func() {
		cancel()
		work.Wait()
		s.Flush(ctx)
		s.Log.outbox.Close(context.Background())
		s.Close()
	})
	t.Cleanup(s.stop)
	for end := time.Now().Add(waitTimeout); s.Services.Ready(false) != nil; time.Sleep(pollInterval) {
		if time.Now().After(end) {
			t.Fatalf("the service is not ready after %v: %v", waitTimeout, s.Services.Ready(false))
		}
	}
}

// Now returns the log's time.
func (s *Server) Now() time.Time { return time.UnixMilli(s.Log.NowMS()).UTC() }

// AddUser creates a user who may use every policy, logs in under "default" and returns the key.
func (s *Server) AddUser(t T, name, password string, roles ...session.Role) session.Key {
	t.Helper()
	ctx := context.Background()
	user := session.NewUser{Name: name, Password: password, Roles: roles, Policies: []string{session.DefaultPolicyName}}
	for _, p := range s.Log.machine.Policies() {
		if p.Name != session.DefaultPolicyName {
			user.Policies = append(user.Policies, p.Name)
		}
	}
	if _, err := s.Services.CreateUser(ctx, contract.Call{Operator: true}, user); err != nil {
		t.Fatalf("create the user %s: %v", name, err)
	}
	issued, err := s.Services.Login(ctx, contract.Call{}, session.Login{User: name, Password: password})
	if err != nil {
		t.Fatalf("log %s in: %v", name, err)
	}
	return issued.Key
}

// ReportMemory gives the cluster the memory budget of a node with that many bytes. Until then it has none.
func (s *Server) ReportMemory(t T, bytes int64) {
	t.Helper()
	report := &fsmpb.Command{Kind: &fsmpb.Command_ReportMemory{ReportMemory: &fsmpb.ReportMemory{Bytes: bytes}}}
	if _, _, err := s.Log.Submit(context.Background(), report); err != nil {
		t.Fatalf("report the memory: %v", err)
	}
}

// SessionCount returns the number of sessions.
func (s *Server) SessionCount() int { return s.Log.machine.Stats().Sessions }

// HasSession reports whether a key belongs to a session.
func (s *Server) HasSession(k session.Key) bool {
	_, ok := s.Log.machine.SessionByKey(k.Hash())
	return ok
}

// LastUse writes the pending touches and returns the recorded last use of a key's session. It returns zero if there is
// no such session or the write fails.
func (s *Server) LastUse(k session.Key) time.Time {
	err := s.FlushTouches(context.Background())
	r, ok := s.Log.machine.SessionByKey(k.Hash())
	if err != nil || !ok {
		return time.Time{}
	}
	return time.UnixMilli(r.LastUseMS).UTC()
}
