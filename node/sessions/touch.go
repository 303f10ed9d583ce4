package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/session"
)

// Touch is a tickle: it resets the target session's idle timer but is not user activity, so the inactivity timer keeps
// running. It has no effect under a policy with NoTickle. It is always linearizable and returns the same as Check.
func (s *CheckService) Touch(ctx context.Context, c contract.Call) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.authorizer.ResolveTarget(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	if err := s.responses.turns.beforeRead(ctx, t); err != nil {
		return session.CheckResult{}, err
	}
	return s.touch(ctx, t, true)
}

// touch records a use of the session, or a tickle, and returns the updated session in its public form.
func (s *CheckService) touch(ctx context.Context, t *access.Target, tickle bool) (session.CheckResult, error) {
	r, index, err := s.authorizer.Touch(ctx, t, tickle)
	if err != nil {
		return session.CheckResult{}, err
	}
	return s.responses.checkResultWithSealed(r, s.core.ResponseMetaForState(index), t.MayReadSealed())
}

// FlushTouches replicates the touches that this node has acknowledged, without waiting for their next batch. It does
// nothing during a migration or restore. Its errors are those of a write.
func (s *CheckService) FlushTouches(ctx context.Context) error { return s.core.FlushTouches(ctx) }
