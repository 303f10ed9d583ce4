package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// bulkRow is a target's result with a large number of sessions.
type bulkRow struct {
	Peer     string  `json:"peer"`
	Sessions int     `json:"sessions"`
	Created  float64 `json:"created_per_s"`
	// Bytes is one server's resident memory divided by the sessions.
	Bytes float64 `json:"bytes_a_session"`
	// P99 latency of checks of other sessions, in milliseconds: before and during the mass expiry.
	P99Before float64 `json:"p99_before_ms"`
	P99Ending float64 `json:"p99_ending_ms,omitempty"` // 0: not measured
	// Gone is the duration of the mass expiry in seconds.
	Gone float64 `json:"gone_after_s,omitempty"`
	// Left is the resident memory afterwards, in MiB.
	Left float64 `json:"left_mib,omitempty"`
}

// settleTime is how long servers idle before their memory is read.
const settleTime = 8 * time.Second

// measureBulk creates sessions, one per user, measures their memory, and expires them all at once.
func measureBulk(ctx context.Context, p *target, sessions int, fast bool, progress io.Writer) (bulkRow, error) {
	r := bulkRow{Peer: p.name, Sessions: sessions}
	begin := time.Now()
	logins := sessions
	if fast && p.grow != nil {
		logins = 1
	}
	one, err := fill(ctx, p, logins, progress)
	if err == nil && logins < sessions {
		err = p.grow(ctx, sessions-logins)
	}
	if err != nil {
		return r, err
	}
	r.Created = float64(sessions) / time.Since(begin).Seconds()
	if err := sleep(ctx, settleTime); err != nil {
		return r, err
	}
	full, err := p.resident()
	if err != nil {
		return r, err
	}
	r.Bytes = float64(full) / float64(sessions)
	if err := r.measureExpiry(ctx, p, one, progress); err != nil || r.Gone == 0 {
		return r, err
	}
	left, err := p.resident()
	r.Left = float64(left) / (1 << 20)
	return r, err
}

// measureExpiry measures checks of other sessions before and during the mass expiry. one is a key that must expire.
func (r *bulkRow) measureExpiry(ctx context.Context, p *target, one session.Key, progress io.Writer) error {
	const (
		clients  = 64
		turn     = 5 * time.Second
		maxTurns = 60
	)
	checks, err := workloadsNamed([]string{"check"})
	if err != nil {
		return err
	}
	l := checks[0].driverFor(p)
	if err := l.CreateSessions(ctx, clients); err != nil {
		return err
	}
	var before, turns []stats
	for range 3 {
		seen, err := measure(ctx, p, l, clients, 0, turn)
		if err != nil {
			return err
		}
		before = append(before, seen)
	}
	r.P99Before = typical(before).P99
	if p.expireBulk == nil {
		return nil
	}
	others, err := p.sessionCount(ctx)
	if err != nil {
		return err
	}
	others -= r.Sessions
	if err := p.expireBulk(ctx); err != nil {
		return fmt.Errorf("expire the sessions: %w", err)
	}
	if p.stores[0].Check(ctx, one, contract.Linearizable) == nil {
		return fmt.Errorf("%s still accepts a session that should have expired", p.name)
	}
	begin := time.Now()
	for len(turns) < maxTurns {
		ending, err := measure(ctx, p, l, clients, 0, turn)
		if err != nil {
			return err
		}
		turns = append(turns, ending)
		left, err := p.sessionCount(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintf(progress, "%s: %d sessions left, p99 of checks %.1f ms\n", p.name, max(0, left-others), ending.P99)
		if left <= others {
			break
		}
	}
	r.P99Ending, r.Gone = typical(turns).P99, time.Since(begin).Seconds()
	return nil
}

// fill creates the sessions concurrently and returns the first key.
func fill(ctx context.Context, p *target, sessions int, progress io.Writer) (first session.Key, err error) {
	const callers = 256
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var wait sync.WaitGroup
	for c := range callers {
		store := p.stores[c%len(p.stores)]
		wait.Go(func() {
			for ctx.Err() == nil {
				i := next.Add(1)
				if i > int64(sessions) {
					return
				}
				key, err := store.Create(ctx, fmt.Sprint("bulk-", i), bulk)
				if err != nil {
					cancel(fmt.Errorf("fill %s: %w", p.name, err))
				}
				if i == 1 {
					first = key
				}
				if i%int64(max(1, sessions/20)) == 0 {
					fmt.Fprintf(progress, "%s: %d of %d sessions\n", p.name, i, sessions)
				}
			}
		})
	}
	wait.Wait()
	return first, context.Cause(ctx)
}

func printBulk(w io.Writer, all []bulkRow) {
	fmt.Fprintln(w,
		"| servers | sessions | created/s | bytes a session | p99 of checks before | while all end | all gone after |")
	fmt.Fprintln(w,
		"| ------- | -------: | --------: | --------------: | -------------------: | ------------: | -------------: |")
	for _, r := range all {
		ending, gone := "not measured", "not measured"
		if r.P99Ending > 0 {
			ending, gone = fmt.Sprintf("%.2f ms", r.P99Ending), fmt.Sprintf("%.0f s, %.0f MiB stay", r.Gone, r.Left)
		}
		fmt.Fprintf(w, "| %s | %d | %.0f | %.0f | %.2f ms | %s | %s |\n",
			r.Peer, r.Sessions, r.Created, r.Bytes, r.P99Before, ending, gone)
	}
}
