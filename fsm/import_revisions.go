package fsm

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxCreationLeadMS is how far the instant of a session's creation may be ahead of the clock. Each change of a policy
	// within one millisecond adds one: see policy.creationTime.
	maxCreationLeadMS = 60_000
	// maxMovedLifetimes bounds what is said of one policy's history: clusters may know more of it than means something for
	// any session.
	maxMovedLifetimes = 4 * maxLifetimeSteps
)

func (s *state) importRevisions(c *fsmpb.ImportRevisions, r *fsmpb.Result) {
	if !s.isFilledBy(c.ImportId, c.Origin, r) {
		return
	}
	histories := make(map[*policy][]lifetimeStep, len(c.Policies))
	fresh := make([]*policy, 0, len(c.Policies)) // a map has no order
	for _, m := range c.Policies {
		p, steps, err := s.parseMovedRevisions(m)
		if _, twice := histories[p]; err == nil && twice {
			err = errRecord("revisions")
		}
		if err != nil {
			refuse(r, err)
			return
		}
		switch histories[p] = steps; {
		case slices.Equal(p.steps, steps):
		case len(p.steps) > 0:
			refuse(r, errOther("revisions"))
			return
		default:
			fresh = append(fresh, p)
		}
	}
	if len(fresh) > 0 && s.sessions.n > 0 {
		refuse(r, errNotEmpty("sessions"))
		return
	}
	for _, p := range fresh {
		p.steps = histories[p]
	}
	setCount(r, uint64(len(fresh)))
}

// parseMovedRevisions gives the steps that a policy's history means.
func (s *state) parseMovedRevisions(m *fsmpb.StoredRevisions) (p *policy, steps []lifetimeStep, err *session.Error) {
	if _, p = s.policies.find(m.Policy); p == nil {
		return nil, nil, errRecord("revisions")
	}
	if len(m.Lifetimes) > maxMovedLifetimes {
		return nil, nil, errLimit("revisions")
	}
	var history []lifetimeStep
	for _, l := range m.Lifetimes {
		switch {
		case l.UntilMs < 0 || l.LifetimeMs < 0 || l.LifetimeMs > session.MaxTimeout.Milliseconds():
			return nil, nil, errRecord("revisions")
		case l.UntilMs > s.clock+maxCreationLeadMS:
			return nil, nil, errRecord("until_ms")
		case l.LifetimeMs > 0:
			history = append(history, lifetimeStep{throughMS: l.UntilMs, lifetime: l.LifetimeMs})
		}
	}
	if steps = stepsOf(history, p.lifetime); len(steps) > maxLifetimeSteps {
		return nil, nil, errLimit("revisions")
	}
	return p, steps, nil
}

// stepsOf gives the steps by which every session has the least of the lifetimes that hold for it.
func stepsOf(history []lifetimeStep, lifetime int64) (steps []lifetimeStep) {
	slices.SortFunc(history, func(a, b lifetimeStep) int {
		return cmp.Or(cmp.Compare(b.throughMS, a.throughMS), cmp.Compare(a.lifetime, b.lifetime))
	})
	for _, step := range history { // from the latest: what holds for later sessions holds for earlier ones
		if step.lifetime < lifetime {
			steps, lifetime = append(steps, step), step.lifetime
		}
	}
	slices.Reverse(steps)
	return steps
}
