package webhook

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// leaseName is the name of the lease that elects the sender.
	leaseName = "webhook"
	// leaseDuration is how long after its last renewal a failed server keeps others from sending.
	leaseDuration = 15 * time.Second
	// leaseMargin is how long before the lease expires a server stops sending, to allow for clock drift.
	leaseMargin = 2 * time.Second
	// renewInterval is how often the lease is renewed. checkpointInterval is how often the delivery position is written to
	// the log; events since then are repeated after a failover.
	renewInterval      = 5 * time.Second
	checkpointInterval = time.Second
)

// Service is the part of a server that a Sender uses.
type Service interface {
	Subscribe(ctx context.Context, c contract.Call, f session.SubscribeOptions) (session.EventStream, error)
	// AcquireLease acquires or renews the lease for d, unless another server holds it. It stores note with the lease (nil
	// keeps the stored one) and returns the stored note.
	AcquireLease(ctx context.Context, name string, d time.Duration, note []byte) (held bool, stored []byte, err error)
}

// Sender sends events while its server holds the lease.
type Sender struct {
	config  Config
	service Service
	http    *http.Client

	delivered, failed atomic.Uint64
	replaced          atomic.Uint64
	failing           atomic.Int64              // Unix seconds of the first consecutive failure; 0 = healthy
	sending           atomic.Pointer[time.Time] // the time of the event that is being delivered, or nil

	// Only Run uses these.
	warnedAt time.Time
	// isBestSource is true if no other server has held the lease since this one has found its events, or has left them
	// to the others.
	isBestSource bool

	mu       sync.Mutex
	position session.EventID // the receiver has everything up to here
	advances uint64          // how often a delivery has advanced the position
}

// New returns a sender, which does nothing until Run.
func New(c Config, s Service) *Sender {
	return &Sender{config: c, service: s, http: newHTTPClient(c.RootCAs)}
}

// Run sends events until ctx is done. It then releases the lease so that another server can take over at once.
func (s *Sender) Run(ctx context.Context) {
	for ctx.Err() == nil {
		requested := time.Now()
		held, position, err := s.service.AcquireLease(ctx, leaseName, leaseDuration, nil)
		if err == nil && session.EventID(position) != s.resumeEventID() {
			s.failing.Store(0) // another server has got further
		}
		if err == nil && !held {
			s.isBestSource = false
		}
		if err == nil && held {
			s.setStreamPosition(session.EventID(position), false)
			cause := s.runWithLease(ctx, requested)
			sleep(ctx, yieldTime(cause))
		}
		sleep(ctx, renewInterval)
	}
}

// errEventsMissing means that this server lacks the next events, for example after a restart. Another may have them.
var errEventsMissing = errors.New("the next events are not retained")

// yieldTime lets the other servers go first, in varying order, after this one has given up the lease for cause.
func yieldTime(cause error) time.Duration {
	if errors.Is(cause, errEventsMissing) {
		return 2 * renewInterval // longer than that of a server that has the events
	}
	return checkpointInterval + rand.N(renewInterval)
}

// setStreamPosition records the event id after which sending resumes. delivered is true if the position advanced
// because an event was delivered.
func (s *Sender) setStreamPosition(position session.EventID, delivered bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.position = position
	if delivered {
		s.advances++
	}
}

func (s *Sender) streamPosition() (position session.EventID, deliveryCount uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.position, s.advances
}

// resumeEventID returns where the next stream starts.
func (s *Sender) resumeEventID() session.EventID {
	position, _ := s.streamPosition()
	return position
}

// runWithLease sends events and keeps renewing the lease, which was acquired at acquiredAt. It returns before another
// server can acquire the lease. After an error of streamEvents, it releases the lease and returns that error.
func (s *Sender) runWithLease(ctx context.Context, acquiredAt time.Time) (cause error) {
	sending, stop := context.WithCancel(ctx)
	defer stop()
	var work sync.WaitGroup
	work.Go(func() {
		defer stop()
		s.renewLease(sending, acquiredAt)
	})
	for sending.Err() == nil {
		if cause = s.streamEvents(sending); cause != nil {
			break
		}
		sleep(sending, minRetryDelay)
	}
	isLost := sending.Err() != nil && ctx.Err() == nil
	stop()
	work.Wait()
	if isLost {
		return cause
	}
	releaseCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaseMargin)
	defer cancel()
	// release the lease, or the next sender must wait for it to expire
	_, _, _ = s.service.AcquireLease(releaseCtx, leaseName, 0, []byte(s.resumeEventID()))
	return cause
}

// renewLease renews the lease and stores the position with it. It returns when the lease is lost or about to expire.
func (s *Sender) renewLease(ctx context.Context, acquiredAt time.Time) {
	_, stored := s.streamPosition()
	for sleep(ctx, checkpointInterval); ctx.Err() == nil; sleep(ctx, checkpointInterval) {
		position, advances := s.streamPosition()
		now := time.Now()
		if advances == stored && now.Sub(acquiredAt) < renewInterval {
			continue
		}
		renewCtx, cancel := context.WithDeadline(ctx, acquiredAt.Add(leaseDuration-leaseMargin))
		held, _, err := s.service.AcquireLease(renewCtx, leaseName, leaseDuration, []byte(position))
		cancel()
		switch {
		case err == nil && !held, time.Since(acquiredAt) > leaseDuration-leaseMargin:
			return
		case err == nil:
			stored, acquiredAt = advances, now
		}
	}
}

// streamEvents delivers the events of one subscription until it ends. It returns an error if another server
// should try.
func (s *Sender) streamEvents(ctx context.Context) error {
	events, err := s.service.Subscribe(ctx, contract.Call{Operator: true},
		session.SubscribeOptions{After: s.resumeEventID()})
	if session.CodeOf(err) == session.CodeOverloaded { // this server has too many subscribers
		return err
	}
	if err != nil {
		return nil // the next subscription may succeed
	}
	defer events.Close()
	for {
		batch, err := events.Next(ctx)
		if err != nil {
			return nil // the next subscription continues
		}
		for i := range batch.Events {
			e := &batch.Events[i]
			if e.Kind == session.EventReady && !s.saveInitialStreamPosition(ctx, e.ID) {
				return nil
			}
			if err := s.handleEvent(ctx, e); err != nil {
				return err
			}
			if e.ID != "" {
				s.setStreamPosition(e.ID, e.Kind == session.EventReady || s.shouldSend(e))
			}
		}
		if batch.Through != "" {
			s.setStreamPosition(batch.Through, false)
		}
	}
}

// handleEvent delivers an event if the receiver gets its kind. Before it reports lost events, it gives the other
// servers one turn.
func (s *Sender) handleEvent(ctx context.Context, e *session.Event) error {
	mayExistElsewhere := e.Kind == session.EventReset && e.Reason == session.ResetNotKept && !s.isBestSource
	s.isBestSource = true
	switch {
	case mayExistElsewhere:
		return errEventsMissing
	case s.shouldSend(e):
		return s.deliver(ctx, e)
	}
	return nil
}

// saveInitialStreamPosition stores the event position with the lease before the cluster's first sender sends anything,
// so that a successor does not skip events.
func (s *Sender) saveInitialStreamPosition(ctx context.Context, position session.EventID) bool {
	if s.resumeEventID() != "" {
		return true
	}
	held, _, err := s.service.AcquireLease(ctx, leaseName, leaseDuration, []byte(position))
	return err == nil && held
}

// shouldSend reports whether to send an event to the receiver. The snapshot of active sessions that follows a reset
// event is not sent; the receiver can query the sessions itself.
func (s *Sender) shouldSend(e *session.Event) bool {
	switch e.Kind {
	case session.EventReset:
		return true
	case session.EventReady, session.EventSession:
		return false
	}
	return s.config.Events == nil || slices.Contains(s.config.Events, e.Kind)
}

// Metrics are a Sender's counters.
type Metrics struct {
	Delivered, Failed uint64
	Replaced          uint64        // events that the receiver kept rejecting, and for which it got a reset
	Failing           time.Duration // how long the receiver has been failing; 0 = healthy
	Lag               time.Duration // the age of the event that is being delivered; 0 = none
}

// Metrics returns the current values.
func (s *Sender) Metrics() Metrics {
	m := Metrics{Delivered: s.delivered.Load(), Failed: s.failed.Load(), Replaced: s.replaced.Load()}
	if since := s.failing.Load(); since != 0 {
		m.Failing = time.Since(time.Unix(since, 0))
	}
	if at := s.sending.Load(); at != nil && !at.IsZero() {
		m.Lag = max(0, time.Since(*at))
	}
	return m
}

// sleep returns after d or when ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
