// Package bench implements `hydrastore bench`: it runs internal/load against a cluster and cleans up afterwards.
package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// Upper bounds for Options.
const (
	MaxClients  = 4096
	MaxSessions = 1_000_000
)

// Policies that a run creates for its sessions and deletes afterwards.
const (
	policyWindow   = "bench"           // default touch window
	policyEveryUse = "bench-every-use" // touch window 0: every touch is a write
)

// ClusterAdmin sets up and cleans up a run.
type ClusterAdmin interface {
	PutPolicy(ctx context.Context, name string, change session.PolicyChange) error
	DeletePolicy(ctx context.Context, name string) error
	RevokePolicySessions(ctx context.Context, policy string) (int, error)
}

// Options configure a run.
type Options struct {
	Workload    string
	Clients     int                  // concurrent requests
	Duration    time.Duration        // of the measurement
	Sessions    int                  // number of sessions to check
	Consistency contract.Consistency // of checks
	// Progress is called about once a second, from one goroutine. It may be nil.
	Progress func(Progress)
}

// Progress describes the state of a run.
type Progress struct {
	Preparing bool // sessions are being created; not measured
	Done      int  // operations since the start of this phase
	Of        int  // total number of sessions while preparing
	Elapsed   time.Duration
	Rate      float64 // per second, since the last call
	Errors    uint64
}

// Validate reports invalid options, using the command's flag names.
func (o Options) Validate() error {
	if _, known := workloads()[o.Workload]; !known {
		return fmt.Errorf("unknown workload %q: use create, check, check-extend or mixed", o.Workload)
	}
	switch {
	case o.Clients < 1 || o.Clients > MaxClients:
		return fmt.Errorf("--clients is %d, must be 1 to %d", o.Clients, MaxClients)
	case o.Sessions < 1 || o.Sessions > MaxSessions:
		return fmt.Errorf("--sessions is %d, must be 1 to %d", o.Sessions, MaxSessions)
	case o.Duration < 100*time.Millisecond:
		return fmt.Errorf("--duration is %v, must be at least 100ms", o.Duration)
	case o.Workload == "check-extend" && o.Consistency == contract.Local:
		return errors.New("check-extend cannot be local: a local read extends nothing")
	}
	return nil
}

// workload is the request mix and the policy of a named workload.
type workload struct {
	load.Workload
	policy string
}

func workloads() map[string]workload {
	return map[string]workload{
		"create":       {load.Create, policyWindow},
		"check":        {load.Check, policyWindow},
		"check-extend": {load.Check, policyEveryUse},
		"mixed":        {load.Mixed, policyWindow},
	}
}

// Run prepares the sessions, generates load for o.Duration and cleans up. If ctx ends early, it returns the results so
// far and still cleans up.
func Run(ctx context.Context, nodes []load.Store, admin ClusterAdmin, o Options) (report Report, err error) {
	if err := o.Validate(); err != nil {
		return Report{}, err
	}
	work := workloads()[o.Workload]
	l := &load.Generator{
		Workload: work.Workload, Stores: nodes, Policy: work.policy, Consistency: o.Consistency, Sessions: o.Sessions,
	}
	defer func() {
		err = errors.Join(err, deletePolicyAndItsSessions(context.WithoutCancel(ctx), admin, work.policy))
	}()
	if err := admin.PutPolicy(ctx, work.policy, benchmarkPolicySettings(work.policy)); err != nil {
		return Report{}, fmt.Errorf("create policy %s: %w", work.policy, err)
	}
	stop := o.startProgressReports(Progress{Preparing: true, Of: o.Sessions}, &l.Responses)
	err = l.CreateSessions(ctx, o.Clients)
	stop()
	if err != nil {
		return Report{}, err
	}
	defer o.startProgressReports(Progress{}, &l.Responses)()
	return summarize(o, len(nodes), l.Run(ctx, o.Clients, o.Duration)), nil
}

func benchmarkPolicySettings(name string) session.PolicyChange {
	if name != policyEveryUse {
		return session.PolicyChange{}
	}
	every := time.Duration(0)
	return session.PolicyChange{TouchWindow: &every}
}

// deletePolicyAndItsSessions revokes the run's sessions and deletes its policy, even after a failed preparation.
func deletePolicyAndItsSessions(ctx context.Context, admin ClusterAdmin, policy string) error {
	const timeout = 2 * time.Minute
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if _, err := admin.RevokePolicySessions(ctx, policy); err != nil {
		return fmt.Errorf("revoke the benchmark's sessions: %w", err)
	}
	if err := admin.DeletePolicy(ctx, policy); err != nil && session.CodeOf(err) != session.CodeNotFound {
		return fmt.Errorf("delete policy %s: %w", policy, err)
	}
	return nil
}

// startProgressReports calls o.Progress every second until stop is called. stop waits for the last call to return.
func (o Options) startProgressReports(initial Progress, completed *load.ResponseCounter) (stop func()) {
	if o.Progress == nil {
		return func() {}
	}
	quit := make(chan struct{})
	var wait sync.WaitGroup
	begin := time.Now()
	before, failedBefore := completed.Counts()
	wait.Go(func() {
		every := time.NewTicker(time.Second)
		defer every.Stop()
		last, at := before, begin
		for {
			select {
			case <-quit:
				return
			case now := <-every.C:
				count, failed := completed.Counts()
				p := initial
				p.Done = int(count - before)
				p.Errors = failed - failedBefore
				p.Elapsed = now.Sub(begin)
				p.Rate = float64(count-last) / now.Sub(at).Seconds()
				o.Progress(p)
				last, at = count, now
			}
		}
	})
	return func() { close(quit); wait.Wait() }
}
