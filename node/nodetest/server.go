// Package nodetest starts the service over a log in memory, for tests of whatever speaks to a service. The rules are
// those of the product. Time stands still until a test moves it on.
package nodetest

import (
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node/events"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/node/service"
	"github.com/hydrastore/hydrastore/session"
)

const (
	patience = time.Minute // bound of every wait; a good run needs far less
	look     = 100 * time.Microsecond
)

// T is what a Server needs of *testing.T.
type T interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
	Cleanup(func())
}

// Options of a Server. The zero value is fine.
type Options struct {
	SafePassword         string           // seals attributes and credentials; "" = none can be sealed
	PreviousSafePassword []string         // whose seals can still be opened
	AdminPassword        string           // of the user "admin"; "" = there is none
	Policies             []session.Policy // beside "default"
	Others               []session.Member
	Age                  time.Duration // how old the data of local reads is said to be
	OwnSessions          bool          // it serves no sessions but its own, as with storage.shared_sessions: false
	// Before is a server whose log this one goes on with; it is stopped. nil = a new log.
	Before *Server
	// AuditFile is where an audit trail goes, from which histories are read; "" = there is none.
	AuditFile string
	// History answers in place of the audit trail; nil = AuditFile does.
	History func(context.Context, session.HistoryQuery) (session.History, error)
}

// Server is a service over a log in memory.
type Server struct {
	*service.Service
	Log  *Log
	stop func()

	hook  atomic.Pointer[Hook]
	ready atomic.Pointer[error]
}

// Start is the moment at which every new log begins.
func Start() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 678_000_000, time.UTC) }

// Cheap costs of deriving keep passwords out of the way of what is tested.
func Cheap() auth.Params { return auth.Params{MemoryKiB: 8, Iterations: 1, Parallelism: 1} }

// New starts a server and waits until it is ready. It stops when the test ends.
func New(t T, o Options) *Server {
	t.Helper()
	hasher, err := auth.NewHasher(auth.Config{Params: Cheap()})
	if err != nil {
		t.Fatalf("make a hasher: %v", err)
	}
	s := &Server{}
	var before *Log
	if o.Before != nil {
		o.Before.stop()
		before = o.Before.Log
	}
	logger := slog.New(slog.DiscardHandler)
	trail := openTrail(t, o.AuditFile, logger)
	s.Log = newLog(o, func(a *fsm.Applied) {
		s.Applied(a)
		trail.entry(a)
	}, before)
	if o.History == nil {
		o.History = trail.history()
	}
	ring := sealing.New(sealing.Config{
		Sealing: auth.Sealing{Password: o.SafePassword, Previous: o.PreviousSafePassword, Params: Cheap()},
		Random:  rand.Reader, Timeout: patience, Logger: logger,
		Fatal: func(err error) { t.Errorf("the service must stop: %v", err) },
	}, s.Log.machine, s.Log, s.Log)
	owner := ""
	if o.OwnSessions {
		owner = nodeID
	}
	s.Service = service.New(service.Config{
		Owner:          owner,
		RequestTimeout: patience, MaxStale: patience, CommandBytes: 1 << 19, AsyncTouches: 1, LocalAttributeBytes: 1 << 20,
		EventBytes: events.LeastBytes, Followers: 4,
		Attributes: session.DefaultAttributeLimits(),
		Policies:   append([]session.Policy{session.DefaultPolicy()}, o.Policies...), AdminPassword: o.AdminPassword,
		Hasher: hasher, Throttle: auth.DefaultThrottle(),
		History:   o.History,
		Monotonic: func() time.Duration { return s.Now().Sub(Start()) }, Random: rand.Reader, Logger: logger,
	}, s.Log.machine, s.Log, s.Log, ring)
	s.run(t, ring)
	return s
}

// run does in the background what a node does there.
func (s *Server) run(t T, ring *sealing.Ring) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { s.Seed(ctx) })
	work.Go(func() { ring.Run(ctx) })
	s.stop = sync.OnceFunc(func() {
		cancel()
		work.Wait()
		s.Log.outbox.Close(context.Background())
		s.Close()
	})
	t.Cleanup(s.stop)
	for end := time.Now().Add(patience); s.Service.Ready(false) != nil; time.Sleep(look) {
		if time.Now().After(end) {
			t.Fatalf("the service is not ready after %v: %v", patience, s.Service.Ready(false))
		}
	}
}

// Now is the log's time.
func (s *Server) Now() time.Time { return time.UnixMilli(s.Log.NowMS()).UTC() }

// AddUser makes a user, who may log in under every policy, and logs it in under "default".
func (s *Server) AddUser(t T, name, password string, roles ...session.Role) session.Key {
	t.Helper()
	ctx := context.Background()
	user := session.NewUser{Name: name, Password: password, Roles: roles, Policies: []string{session.DefaultPolicyName}}
	for _, p := range s.Log.machine.Policies() {
		if p.Name != session.DefaultPolicyName {
			user.Policies = append(user.Policies, p.Name)
		}
	}
	if _, err := s.Service.CreateUser(ctx, session.Call{Operator: true}, user); err != nil {
		t.Fatalf("create the user %s: %v", name, err)
	}
	issued, err := s.Service.Login(ctx, session.Call{}, session.Login{User: name, Password: password})
	if err != nil {
		t.Fatalf("log %s in: %v", name, err)
	}
	return issued.Key
}

// Live returns how many sessions live.
func (s *Server) Live() int { return s.Log.machine.Stats().Sessions }

// Opens reports whether a key opens a session.
func (s *Server) Opens(k session.Key) bool {
	_, ok := s.Log.machine.SessionByKey(k.Hash())
	return ok
}

// LastUse is the recorded last use of the session that a key opens; zero when it opens none.
func (s *Server) LastUse(k session.Key) time.Time {
	r, ok := s.Log.machine.SessionByKey(k.Hash())
	if !ok {
		return time.Time{}
	}
	return time.UnixMilli(r.LastUseMS).UTC()
}
