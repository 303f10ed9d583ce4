package service

import (
	"context"
	"log/slog"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// keysSupersededAtArrival records which keys of a call this node knew to be superseded (rotated, and past the grace
// period) when the call arrived. Only those count as stolen. A request that was already in flight when its key was
// superseded may be the user's own, so it is rejected but does not revoke the session.
type keysSupersededAtArrival struct{ caller, subject bool }

// isTargetSuperseded reports whether the key of the session that c acts on was already superseded by a rotation when c
// arrived.
func (s keysSupersededAtArrival) isTargetSuperseded(c contract.Call) bool {
	if c.Subject != nil {
		return s.subject
	}
	return s.caller
}

// checkSupersededKeys determines which of the call's keys were rotated and are past their grace period. It must be
// called before the request waits for anything. Later calls for the same request return the same result.
func (s *Service) checkSupersededKeys(ctx context.Context, c contract.Call) (superseded keysSupersededAtArrival) {
	superseded.caller = contract.WasSupersededAtRequestStart(ctx, c.Key.Hash(), s.isKeySuperseded)
	superseded.subject = c.Subject != nil && contract.WasSupersededAtRequestStart(ctx, c.Subject.Key.Hash(),
		s.isKeySuperseded)
	return superseded
}

// isKeySuperseded reports whether a key was rotated and its grace period is over, according to local state of any age
// (docs/adr/0016).
func (s *Service) isKeySuperseded(k session.KeyHash) bool {
	graceMS, rotated := s.fsm.KeyExpiry(k)
	return rotated && graceMS <= s.core.NowMS()
}

// resolveKey is findByPresentedKey with admitKey and reuse detection. If the key was already superseded when the
// request arrived, its use is written to the log, which revokes the session, before the caller gets the response for an
// unknown key. A local read does not wait for that write, because there may be no quorum. After an error the use may
// not be in the log.
func (s *Service) resolveKey(
	ctx context.Context, c contract.Call, which keyOfCall, superseded bool,
) (fsm.SessionRecord, bool, error) {
	p := which.presentedIn(c)
	if record, ok := s.findByPresentedKey(p); ok {
		admitted, err := s.admitKey(c, which, record)
		return record, admitted, err
	}
	if !superseded {
		return fsm.SessionRecord{}, false, nil
	}
	rotated, ok := s.sessionBySupersededKey(p.Key)
	if !ok {
		return fsm.SessionRecord{}, false, nil
	}
	if rotated.KeyExpiryMS != 0 { // device-bound
		s.metrics.rejectedKeys.Inc()
		if s.fsm.IsKeyReuseReported(rotated.ID) {
			return fsm.SessionRecord{}, false, nil
		}
	}
	report := s.reuseDetector.revoke(rotated, p)
	if c.Consistency == contract.Local {
		return fsm.SessionRecord{}, false, nil
	}
	select {
	case <-report.done:
		return fsm.SessionRecord{}, false, report.err
	case <-ctx.Done():
		return fsm.SessionRecord{}, false, contract.ErrOutcomeUnknown()
	}
}

// maxReuseReports bounds the commands that a keyReuseDetector has in flight.
const maxReuseReports = 4096

// keyReuseDetector revokes sessions whose superseded keys were used, with at most one command in flight per session.
// The command continues if the caller disconnects.
type keyReuseDetector struct {
	service *Service

	mu       sync.Mutex
	inFlight map[session.ID]*keyReuseReport
}

// keyReuseReport is one command of the reuseDetector.
type keyReuseReport struct {
	done chan struct{}
	err  error // valid once done is closed
}

func newKeyReuseDetector(s *Service) *keyReuseDetector {
	return &keyReuseDetector{service: s, inFlight: map[session.ID]*keyReuseReport{}}
}

// revoke submits a command with the superseded key p, which makes the state machine revoke the session. If too many
// such commands are in flight, it reports CodeOverloaded instead; the next use of the key retries.
func (r *keyReuseDetector) revoke(s fsm.SessionRecord, p session.PresentedKey) *keyReuseReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	if busy := r.inFlight[s.ID]; busy != nil {
		return busy
	}
	one := &keyReuseReport{done: make(chan struct{})}
	if len(r.inFlight) >= maxReuseReports {
		one.err = &session.Error{
			Code:       session.CodeOverloaded,
			Message:    "too many writes are waiting",
			RetryAfter: contract.ElectionRetryAfter,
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
	if s.KeyExpiryMS == 0 {
		log.Warn("a rotated session key was used after its grace period; it may be stolen, so its session is revoked")
	} else {
		log.Warn("an expired key of a device-bound session was used; it may be stolen and is rejected")
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), r.service.config.RequestTimeout)
		defer cancel()
		_, _, err := r.service.core.Submit(ctx, keyReuseReportCommand(p))
		if session.CodeOf(err) != session.CodeUnauthenticated {
			// CodeUnauthenticated is the expected result once the session is revoked
			one.err = err
		}
		if one.err != nil {
			log.Error(
				"failed to revoke the session of a reused key; the next use of the key retries",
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

// keyReuseReportCommand returns a command whose only purpose is to make the state machine validate the key p and detect
// its reuse. Any command would do; this one names no caller, so authorization cannot reject it first.
func keyReuseReportCommand(p session.PresentedKey) *fsmpb.Command {
	hash := p.Key.Hash()
	return &fsmpb.Command{
		Kind: &fsmpb.Command_TouchSession{
			TouchSession: &fsmpb.TouchSession{KeyHash: hash[:], Address: addressBytes(p.Address)},
		},
	}
}
