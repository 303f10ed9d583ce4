package service

import (
	"context"
	"log/slog"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// spentKeys says which keys of a call this node knew to be spent when the call came. A request that was under way when
// its key was spent does no harm: the user itself may have rotated it in the meantime. It is refused, and does not end
// the session.
type spentKeys struct{ own, subject bool }

// called is that of the session which the call is about.
func (s spentKeys) called(c session.Call) bool {
	if c.Subject != nil {
		return s.subject
	}
	return s.own
}

// spentOf is asked before anything waits. Asked again for the same request, it answers the same.
func (s *Service) spentOf(ctx context.Context, c session.Call) (spent spentKeys) {
	spent.own = session.SpentAtArrival(ctx, c.Key.Hash(), s.knowsSpent)
	spent.subject = c.Subject != nil && session.SpentAtArrival(ctx, c.Subject.Key.Hash(), s.knowsSpent)
	return spent
}

// knowsSpent reports whether a key was rotated and its grace is over, by what this node has heard, however long ago
// (docs/adr/0054).
func (s *Service) knowsSpent(k session.KeyHash) bool {
	graceMS, rotated := s.fsm.GraceEnd(k)
	return rotated && graceMS <= s.core.NowMS()
}

// open is find for a key that is presented by a request. A key that was rotated and whose grace is over opens none. If
// it was spent when the request came, its use goes into the log, where it ends its session, before the caller gets the
// answer for any unknown key. Only a local read does not wait for that, for there may be no majority. An error says
// that the use may not be in the log.
func (s *Service) open(ctx context.Context, c session.Call, p session.Presented, spent bool) (fsm.Record, bool, error) {
	if record, ok := s.find(p); ok || !spent {
		return record, ok, nil
	}
	of, ok := s.spentSessionOf(p.Key)
	if !ok {
		return fsm.Record{}, false, nil
	}
	if of.KeyEndMS != 0 { // it is bound to a device
		s.metrics.refusedKeys.Inc()
		if s.fsm.SpentKeyReported(of.ID) {
			return fsm.Record{}, false, nil
		}
	}
	ending := s.reuseDetector.end(of, p)
	if c.Consistency == session.Local {
		return fsm.Record{}, false, nil
	}
	select {
	case <-ending.done:
		return fsm.Record{}, false, ending.err
	case <-ctx.Done():
		return fsm.Record{}, false, session.ErrOutcomeUnknown()
	}
}

// reuseDetector ends sessions whose spent keys were used, one command for each at a time, however many present the key.
// It does not stop when the caller goes away.
type reuseDetector struct {
	service *Service
	most    int

	mu       sync.Mutex
	inFlight map[session.ID]*reuse
}

// reuse is one such command.
type reuse struct {
	done chan struct{}
	err  error // of the write; read it when done is closed
}

func newReuseDetector(s *Service, most int) *reuseDetector {
	return &reuseDetector{service: s, most: most, inFlight: map[session.ID]*reuse{}}
}

// end presents the key in a command. When too many are under way it does nothing, and says so: the next use of the key
// tries again.
func (r *reuseDetector) end(s fsm.Record, p session.Presented) *reuse {
	r.mu.Lock()
	defer r.mu.Unlock()
	if busy := r.inFlight[s.ID]; busy != nil {
		return busy
	}
	one := &reuse{done: make(chan struct{})}
	if len(r.inFlight) >= r.most {
		one.err = &session.Error{
			Code:       session.CodeOverloaded,
			Message:    "too many writes are waiting",
			RetryAfter: session.ElectionPause,
		}
		close(one.done)
		return one
	}
	r.inFlight[s.ID] = one
	log := r.service.logger.With(
		slog.String("session", s.ID.String()),
		slog.String("user", s.User),
		slog.Any("client", p.Address),
	)
	if s.KeyEndMS == 0 {
		log.Warn("a rotated session key was used after its grace: it may be stolen, so its session ends")
	} else {
		log.Warn("a key of a device-bound session was used after its time: it may be stolen, and opens nothing")
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), r.service.config.RequestTimeout)
		defer cancel()
		_, _, err := r.service.core.Submit(ctx, presentCommand(p))
		if session.CodeOf(err) != session.CodeUnauthenticated { // which is how apply answers, after it has ended the session
			one.err = err
		}
		if one.err != nil {
			log.Error(
				"the session of a reused key could not be ended; the next use of the key tries again",
				slog.Any("error", one.err),
			)
		}
		r.mu.Lock()
		delete(r.inFlight, s.ID)
		r.mu.Unlock()
		close(one.done)
	}()
	return one
}

// presentCommand presents a key to apply. Any command would do that; this one comes from nobody's authority, so that
// nothing can stand against it.
func presentCommand(p session.Presented) *fsmpb.Command {
	hash := p.Key.Hash()
	return &fsmpb.Command{
		Kind: &fsmpb.Command_TouchSession{
			TouchSession: &fsmpb.TouchSession{KeyHash: hash[:], Address: addressBytes(p.Address)},
		},
	}
}
