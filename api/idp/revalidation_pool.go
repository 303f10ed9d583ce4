package idp

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// maxRevalidations is how many sessions are revalidated at once.
const maxRevalidations = 32

// revalidationPool runs revalidations independently of each other, and one at a time for each user. A user with many
// sessions or slow refreshes thus occupies one slot, and sessions that share a refresh token do not send it twice. It
// serves one goroutine.
type revalidationPool struct {
	providers *Providers
	service   Service

	running  map[string]bool // by user
	results  chan revalidationResult
	recorded int  // revalidations whose writes the log has accepted
	paused   bool // a write has failed since the last poll
}

type revalidationResult struct {
	user string
	err  error // of its writes
}

// RevalidateDue revalidates sessions until none is due or running, unless another node is responsible for them. It
// starts none once ctx is done, and pauses after a failed write. It returns for how many sessions the log has accepted
// the writes.
func (ps *Providers) RevalidateDue(ctx context.Context, service Service) int {
	p := revalidationPool{
		providers: ps, service: service,
		running: map[string]bool{}, results: make(chan revalidationResult, maxRevalidations),
	}
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for p.startDue(ctx); len(p.running) > 0; p.startDue(ctx) {
		select {
		case result := <-p.results:
			p.finish(result)
		case <-poll.C:
			p.paused = false
		}
		for len(p.results) > 0 { // so that one search serves all free slots
			p.finish(<-p.results)
		}
	}
	return p.recorded
}

// startDue fills the free slots.
func (p *revalidationPool) startDue(ctx context.Context) {
	free := maxRevalidations - len(p.running)
	if free == 0 || p.paused || ctx.Err() != nil {
		return
	}
	due, err := p.service.ClaimDueSessions(ctx, free, slices.Collect(maps.Keys(p.running)))
	if errors.Is(err, contract.ErrNoSpace) {
		p.providers.warnings.Log(p.providers.config.Logger, slog.LevelWarn, "space",
			"cannot revalidate sessions; they end within oidc.max_outage unless you free some space", slog.Any("error", err))
	}
	if err != nil {
		return // a node that is not ready reports that itself
	}
	for _, s := range due {
		p.running[s.User] = true
		go func() { p.results <- revalidationResult{s.User, p.providers.revalidate(p.service, s)} }()
	}
}

func (p *revalidationPool) finish(result revalidationResult) {
	delete(p.running, result.user)
	if result.err == nil {
		p.recorded++
		return
	}
	if !p.paused {
		p.providers.config.Logger.Warn("cannot record the revalidation of sessions; it is repeated",
			slog.Any("error", result.err))
	}
	p.paused = true
}
