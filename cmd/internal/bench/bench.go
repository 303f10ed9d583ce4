// Package bench is the command `hydrastore bench`: it puts internal/load to work on a running cluster, and cleans up.
package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// Limits of Options.
const (
	MaxClients  = 4096
	MaxSessions = 1_000_000
)

// Policies that a run makes for its sessions and removes at its end.
const (
	policyWindow   = "bench"           // touch window at its default
	policyEveryUse = "bench-every-use" // touch window 0: every use is a write
)

// Admin prepares and cleans up.
type Admin interface {
	PutPolicy(ctx context.Context, name string, change session.PolicyChange) error
	DeletePolicy(ctx context.Context, name string) error
	RevokePolicySessions(ctx context.Context, policy string) (int, error)
}

// Options of a run.
type Options struct {
	Workload    string
	Clients     int                 // requests at once
	Duration    time.Duration       // of what is counted
	Sessions    int                 // that the checks choose from
	Consistency session.Consistency // of checks
	// Progress is called about every second and at the end of the preparation, on one goroutine. nil = nobody looks.
	Progress func(Progress)
}

// Progress is how far a run is.
type Progress struct {
	Preparing bool // sessions are being made; nothing is counted yet
	Done      int  // operations since the start of this part
	Of        int  // when preparing: how many there will be
	Elapsed   time.Duration
	Rate      float64 // a second, since the last call
	Errors    uint64
}

// Validate tells what cannot work, in the words of the command's flags.
func (o Options) Validate() error {
	if _, known := works()[o.Workload]; !known {
		return fmt.Errorf("there is no workload %q: use create, check, check-extend or mixed", o.Workload)
	}
	switch {
	case o.Clients < 1 || o.Clients > MaxClients:
		return fmt.Errorf("--clients is %d, must be 1 to %d", o.Clients, MaxClients)
	case o.Sessions < 1 || o.Sessions > MaxSessions:
		return fmt.Errorf("--sessions is %d, must be 1 to %d", o.Sessions, MaxSessions)
	case o.Duration < 100*time.Millisecond:
		return fmt.Errorf("--duration is %v, must be at least 100ms", o.Duration)
	case o.Workload == "check-extend" && o.Consistency == session.Local:
		return errors.New("check-extend cannot be local: a local read extends nothing")
	}
	return nil
}

// work is what a workload of the command means to the callers.
type work struct {
	load.Work
	policy string
}

func works() map[string]work {
	return map[string]work{
		"create":       {load.Create, policyWindow},
		"check":        {load.Check, policyWindow},
		"check-extend": {load.Check, policyEveryUse},
		"mixed":        {load.Mixed, policyWindow},
	}
}

// Run prepares, drives the nodes for the duration and cleans up. It answers with what was counted so far when ctx ends
// early; cleaning up happens all the same.
func Run(ctx context.Context, nodes []load.Store, admin Admin, o Options) (report Report, err error) {
	if err := o.Validate(); err != nil {
		return Report{}, err
	}
	work := works()[o.Workload]
	l := &load.Load{Work: work.Work, Stores: nodes, Policy: work.policy, Consistency: o.Consistency, Sessions: o.Sessions}
	defer func() {
		err = errors.Join(err, cleanUp(context.WithoutCancel(ctx), admin, work.policy))
	}()
	if err := admin.PutPolicy(ctx, work.policy, policyChange(work.policy)); err != nil {
		return Report{}, fmt.Errorf("make the policy %s: %w", work.policy, err)
	}
	stop := o.watch(Progress{Preparing: true, Of: o.Sessions}, &l.Answered)
	err = l.Prepare(ctx, o.Clients)
	stop()
	if err != nil {
		return Report{}, err
	}
	defer o.watch(Progress{}, &l.Answered)()
	return summarize(o, len(nodes), l.Run(ctx, o.Clients, o.Duration)), nil
}

func policyChange(name string) session.PolicyChange {
	if name != policyEveryUse {
		return session.PolicyChange{}
	}
	every := time.Duration(0)
	return session.PolicyChange{TouchWindow: &every}
}

// cleanUp ends the run's sessions and removes its policy, also after a failed preparation.
func cleanUp(ctx context.Context, admin Admin, policy string) error {
	const patience = 2 * time.Minute
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if _, err := admin.RevokePolicySessions(ctx, policy); err != nil {
		return fmt.Errorf("end the sessions of the bench: %w", err)
	}
	if err := admin.DeletePolicy(ctx, policy); err != nil && session.CodeOf(err) != session.CodeNotFound {
		return fmt.Errorf("remove the policy %s: %w", policy, err)
	}
	return nil
}

// watch reports progress every second until the returned function is called; it ends before that returns.
func (o Options) watch(first Progress, answered *load.Counter) (stop func()) {
	if o.Progress == nil {
		return func() {}
	}
	quit := make(chan struct{})
	var wait sync.WaitGroup
	begin := time.Now()
	before, failedBefore := answered.Read()
	wait.Go(func() {
		every := time.NewTicker(time.Second)
		defer every.Stop()
		last, at := before, begin
		for {
			select {
			case <-quit:
				return
			case now := <-every.C:
				count, failed := answered.Read()
				p := first
				p.Done, p.Errors, p.Elapsed = int(count-before), failed-failedBefore, now.Sub(begin)
				p.Rate = float64(count-last) / now.Sub(at).Seconds()
				o.Progress(p)
				last, at = count, now
			}
		}
	})
	return func() { close(quit); wait.Wait() }
}
