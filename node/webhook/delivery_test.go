package webhook_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/node/webhook"
	"github.com/hydrastore/hydrastore/session"
)

// simulation is a cluster's lease and its receiver, for testing/synctest.
type simulation struct {
	t      *testing.T
	server *nodetest.Server

	mu       sync.Mutex
	holder   *simulatedNode
	expiry   time.Time
	note     []byte
	accepted []string // the user of each login, or "reset"
}

// simulatedNode is the webhook.Service and the network of one sender.
type simulatedNode struct {
	*nodetest.Server
	cluster     *simulation
	status      func(subject string) int
	isRestarted bool // it has none of the earlier events
	isFull      bool // it accepts no further subscriber
}

func newSimulation(t *testing.T) *simulation {
	return &simulation{t: t, server: nodetest.New(t, nodetest.Options{})}
}

func (s *simulation) startNode(status func(subject string) int) *webhook.Sender {
	return s.start(&simulatedNode{status: status})
}

func (s *simulation) start(n *simulatedNode) *webhook.Sender {
	n.Server, n.cluster = s.server, s
	sender := webhook.New(webhook.Config{
		URL: "https://example.org", Secrets: [][]byte{make([]byte, 32)}, Logger: slog.New(slog.DiscardHandler),
		Events: []session.EventKind{session.EventLogin},
	}, n)
	sender.SetTransport(n)
	var running sync.WaitGroup
	running.Go(func() { sender.Run(s.t.Context()) })
	s.t.Cleanup(running.Wait)
	synctest.Wait()
	return sender
}

func (s *simulation) logIn(users ...string) {
	s.t.Helper()
	for _, user := range users {
		_, err := s.server.Login(s.t.Context(), contract.Call{Operator: true}, session.Login{User: user, Trusted: true})
		if err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *simulation) wantAfter(d time.Duration, want ...string) {
	s.t.Helper()
	time.Sleep(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.accepted, want) {
		s.t.Errorf("the receiver has accepted %q, want %q", s.accepted, want)
	}
}

func (n *simulatedNode) AcquireLease(_ context.Context, _ string, d time.Duration, note []byte) (bool, []byte, error) {
	s := n.cluster
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holder != n && time.Now().Before(s.expiry) {
		return false, s.note, nil
	}
	s.holder, s.expiry = n, time.Now().Add(d)
	if note != nil {
		s.note = note
	}
	return true, s.note, nil
}

func (n *simulatedNode) Subscribe(
	ctx context.Context, c contract.Call, o session.SubscribeOptions,
) (session.EventStream, error) {
	if n.isFull {
		return nil, session.Errorf(session.CodeOverloaded, "too many subscribers")
	}
	if !n.isRestarted {
		return n.Server.Subscribe(ctx, c, o)
	}
	fromNow, err := n.Server.Subscribe(ctx, c, session.SubscribeOptions{})
	return &compactedStream{EventStream: fromNow}, err
}

// compactedStream begins with a reset.
type compactedStream struct {
	session.EventStream
	hasBegun bool
}

func (s *compactedStream) Next(ctx context.Context) (session.EventBatch, error) {
	if s.hasBegun {
		return s.EventStream.Next(ctx)
	}
	s.hasBegun = true
	return session.EventBatch{Events: []session.Event{{Kind: session.EventReset, Reason: session.ResetNotKept}}}, nil
}

func (n *simulatedNode) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	var body struct{ Data session.Event }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return nil, err
	}
	subject := body.Data.User
	if body.Data.Kind == session.EventReset {
		subject = "reset"
	}
	status := n.status(subject)
	if status == http.StatusOK {
		n.cluster.mu.Lock()
		defer n.cluster.mu.Unlock()
		n.cluster.accepted = append(n.cluster.accepted, subject)
	}
	return &http.Response{StatusCode: status, Body: http.NoBody}, nil
}

func TestSender_YieldsToNodeThatReachesReceiver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t)
		broken := s.startNode(func(string) int { return http.StatusBadGateway })
		s.startNode(func(string) int { return http.StatusOK })
		s.logIn("ann", "bob")
		s.wantAfter(time.Minute)
		s.wantAfter(30*time.Second, "ann", "bob")
		if got := broken.Metrics().Failing; got != 0 {
			t.Errorf("the first node reports a failure of %v, although its event is delivered", got)
		}
	})
}

func TestSender_YieldsAtSubscriberLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t)
		s.start(&simulatedNode{isFull: true})
		s.startNode(func(string) int { return http.StatusOK })
		s.logIn("ann")
		s.wantAfter(time.Minute, "ann")
	})
}

func TestSender_ReportsWholeOutageWhileNodesAlternate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t)
		down := func(string) int { return http.StatusBadGateway }
		first := s.startNode(down)
		second := s.startNode(down)
		s.logIn("ann")
		s.wantAfter(10 * time.Minute)
		if got := min(first.Metrics().Failing, second.Metrics().Failing); got < 8*time.Minute {
			t.Errorf("a node reports a failure of %v, want most of the 10m", got)
		}
	})
}

func TestSender_ReplacesOnlyEventThatIsRejectedAlone(t *testing.T) {
	t.Parallel()
	const outage = 10 * time.Minute
	for name, c := range map[string]struct {
		status        int
		failing       []string
		during, after []string
	}{
		"a filter":       {http.StatusForbidden, []string{"ann"}, []string{"reset", "bob"}, []string{"reset", "bob"}},
		"a wrong secret": {http.StatusForbidden, []string{"ann", "bob", "reset"}, nil, []string{"ann", "bob"}},
		"a server error": {http.StatusInternalServerError, []string{"ann"}, nil, []string{"ann", "bob"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, began := newSimulation(t), time.Now()
				sender := s.startNode(func(subject string) int {
					if time.Since(began) <= outage && slices.Contains(c.failing, subject) {
						return c.status
					}
					return http.StatusOK
				})
				s.logIn("ann", "bob")
				s.wantAfter(outage, c.during...)
				s.wantAfter(time.Minute, c.after...)
				if got := sender.Metrics().Replaced; (got > 0) != slices.Contains(c.after, "reset") {
					t.Errorf("got %d replaced events after the deliveries %q", got, c.after)
				}
			})
		})
	}
}

func TestSender_LeavesBacklogToNodeThatHasIt(t *testing.T) {
	t.Parallel()
	for outage := time.Minute; outage < 5*time.Minute; outage += 20 * time.Second {
		synctest.Test(t, func(t *testing.T) {
			s, began := newSimulation(t), time.Now()
			status := func(string) int {
				if time.Since(began) < outage {
					return http.StatusBadGateway
				}
				return http.StatusOK
			}
			s.startNode(status)
			s.logIn("ann", "bob")
			s.start(&simulatedNode{status: status, isRestarted: true})
			s.start(&simulatedNode{status: status, isRestarted: true})
			s.wantAfter(outage+time.Minute, "ann", "bob")
		})
	}
}

func TestSender_ResetsIfNoNodeHasBacklog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t)
		for range 3 {
			s.start(&simulatedNode{status: func(string) int { return http.StatusOK }, isRestarted: true})
		}
		s.wantAfter(30*time.Second, "reset")
	})
}
