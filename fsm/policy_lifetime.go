package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// pastLifetime limits the lifetime of sessions created at or before throughMS.
type pastLifetime struct {
	throughMS int64
	lifetime  int64
}

// absoluteExpiry returns the absolute deadline for a creation time. It is monotonic in created.
func (p *policy) absoluteExpiry(created int64) int64 {
	lifetime := p.lifetime
	for _, past := range p.pastLifetimes {
		if created <= past.throughMS {
			lifetime = past.lifetime
			break
		}
	}
	if lifetime == forever {
		return forever
	}
	return created + lifetime
}

// changeLifetime updates pastLifetimes, so that each session keeps the shortest lifetime in effect since its creation.
func (p *policy) changeLifetime(lifetime int64) bool {
	lifetimes := p.pastLifetimes
	_, oldest, found := p.absolute.min()
	for len(lifetimes) > 0 && (!found || lifetimes[0].throughMS < oldest) {
		lifetimes = lifetimes[1:]
	}
	for len(lifetimes) > 0 && lifetimes[len(lifetimes)-1].lifetime >= lifetime {
		lifetimes = lifetimes[:len(lifetimes)-1]
	}
	lifetimes = slices.Clone(lifetimes)
	covered := len(lifetimes) > 0 && lifetimes[len(lifetimes)-1].throughMS >= p.latestCreationMS
	if lifetime > p.lifetime && found && !covered {
		if len(lifetimes) == maxPastLifetimes {
			return false
		}
		lifetimes = append(lifetimes, pastLifetime{throughMS: p.latestCreationMS, lifetime: p.lifetime})
	}
	p.pastLifetimes = lifetimes
	return true
}

// newSessionCreationMS returns a new session's creation time. That is the clock, advanced if necessary so that none of
// the policy's earlier lifetimes applies to the session.
func (p *policy) newSessionCreationMS(clock int64) int64 {
	if n := len(p.pastLifetimes); n > 0 {
		clock = max(clock, p.pastLifetimes[n-1].throughMS+1)
	}
	p.latestCreationMS = max(p.latestCreationMS, clock)
	return clock
}

func (p *policy) encodeRevisions() *fsmpb.StoredRevisions {
	m := &fsmpb.StoredRevisions{Policy: p.Name}
	for _, past := range p.pastLifetimes {
		m.Lifetimes = append(m.Lifetimes, &fsmpb.StoredLifetime{UntilMs: past.throughMS, LifetimeMs: past.lifetime})
	}
	return m
}

// maxStoredLifetimes bounds the number of earlier absolute lifetimes in a policy's stored record, which may include
// some that no longer affect any session.
const maxStoredLifetimes = 4 * maxPastLifetimes

// decodeRevisions validates a policy's earlier lifetimes and returns those that still matter.
func (ps *policyTable) decodeRevisions(
	m *fsmpb.StoredRevisions, b recordBounds,
) (*policy, []pastLifetime, *session.Error) {
	_, p := ps.find(m.GetPolicy())
	if p == nil {
		return nil, nil, session.Invalid("revisions", "there is no policy %q", m.GetPolicy())
	}
	if len(m.Lifetimes) > maxStoredLifetimes {
		return nil, nil, reject.ClusterLimit("revisions")
	}
	var history []pastLifetime
	for _, l := range m.Lifetimes {
		switch {
		case l.UntilMs < 0 || l.LifetimeMs < 0 || l.LifetimeMs > contract.MaxTimeout.Milliseconds():
			return nil, nil, session.Invalid("revisions", "a lifetime or its end is out of range")
		case l.UntilMs > b.createdMS:
			return nil, nil, errFutureTime("until_ms", l.UntilMs, b.createdMS)
		case l.LifetimeMs > 0:
			history = append(history, pastLifetime{throughMS: l.UntilMs, lifetime: l.LifetimeMs})
		}
	}
	lifetimes := effectivePastLifetimes(history, p.lifetime)
	if len(lifetimes) > maxPastLifetimes {
		return nil, nil, reject.ClusterLimit("revisions")
	}
	return p, lifetimes, nil
}

// effectivePastLifetimes reduces a policy's history of absolute lifetimes to the entries that still matter, given that
// each session gets the shortest lifetime that applies to it.
func effectivePastLifetimes(history []pastLifetime, lifetime int64) (lifetimes []pastLifetime) {
	slices.SortFunc(history, func(a, b pastLifetime) int {
		return cmp.Or(cmp.Compare(b.throughMS, a.throughMS), cmp.Compare(a.lifetime, b.lifetime))
	})
	for _, past := range history { // newest first: a limit on later sessions also applies to earlier ones
		if past.lifetime < lifetime {
			lifetimes, lifetime = append(lifetimes, past), past.lifetime
		}
	}
	slices.Reverse(lifetimes)
	return lifetimes
}

// errTooManyLifetimeChanges rejects a change of a policy's absolute lifetime because too many earlier lifetimes
// (maxPastLifetimes) still apply to existing sessions.
func errTooManyLifetimeChanges() *session.Error {
	return &session.Error{
		Code: session.CodeConflict, Field: "absolute_lifetime_s",
		Message: fmt.Sprintf(
			"it was shortened %d times, and sessions from each time are still active; wait until some of them expire",
			maxPastLifetimes,
		),
	}
}
