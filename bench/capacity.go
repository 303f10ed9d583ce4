package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// capacityMemory is the memory of each server. Redis gets three quarters of it as maxmemory, which leaves room for the
// pages that a rewrite of its append-only file copies.
const capacityMemory = 1 << 30

// capacityRow is what one server holds when it first rejects a login.
type capacityRow struct {
	Framework  string  `json:"framework"`
	Target     string  `json:"target"`
	Sessions   int64   `json:"sessions"`
	Peak       int64   `json:"peak_resident_bytes"` // anonymous RSS while it was filled
	RestartCPU float64 `json:"restart_cpu_us"`      // per session, from SIGKILL until it serves all of them again
}

// measureCapacity fills one Redis and one Hydrastore node with the sessions of each framework.
func (o options) measureCapacity(ctx context.Context, l *testbed, r *report, progress io.Writer) error {
	l.redisServer = testutil.ToolPath("redis", "bin", "redis-server")
	l.nodes = 1
	l.limitMemory()
	for _, f := range o.views.frameworks {
		if f.native || f.repeats {
			continue // Redis has no such sessions, or another framework has the same
		}
		targets := []string{"redis-limited", "hydrastore"}
		runs := map[string][]capacityRow{}
		for _, name := range slices.Repeat(targets, viewRuns) {
			fmt.Fprintf(progress, "%s: filling %s\n", f.name, name)
			row := capacityRow{Framework: f.name, Target: name}
			if err := row.measure(ctx, l, f); err != nil {
				return fmt.Errorf("%s, %s: %w", f.name, name, err)
			}
			runs[name] = append(runs[name], row)
		}
		for _, name := range targets {
			r.Capacity = append(r.Capacity, medianCapacity(runs[name]))
		}
	}
	return nil
}

// medianCapacity returns the median of each column.
func medianCapacity(runs []capacityRow) capacityRow {
	var sessions, peaks []int64
	var restarts []float64
	for _, r := range runs {
		sessions = append(sessions, r.Sessions)
		peaks = append(peaks, r.Peak)
		restarts = append(restarts, r.RestartCPU)
	}
	return capacityRow{
		Framework: runs[0].Framework, Target: runs[0].Target,
		Sessions: median(sessions), Peak: median(peaks), RestartCPU: median(restarts),
	}
}

func (r *capacityRow) measure(ctx context.Context, l *testbed, f framework) error {
	p, err := l.start(ctx, r.Target)
	if err != nil {
		return err
	}
	defer os.RemoveAll(filepath.Join(l.dir, p.name))
	defer p.stop()
	filling, filled := context.WithCancel(ctx)
	var sampler sync.WaitGroup
	var sampleErr error
	sampler.Go(func() { r.Peak, sampleErr = p.peakResident(filling) })
	err = fillUntilRejected(ctx, p, f, 1)
	filled()
	sampler.Wait()
	if err := errors.Join(err, sampleErr); err != nil {
		return err
	}
	if r.Sessions, err = p.keyCount(ctx); err != nil {
		return err
	}
	if err := p.restartServer(ctx, 0); err != nil {
		return err
	}
	err = awaitFor(ctx, restartTimeout, p.servers, func(ctx context.Context) error {
		count, err := p.keyCount(ctx)
		if err == nil && count != r.Sessions {
			err = fmt.Errorf("%d of %d sessions exist", count, r.Sessions)
		}
		return err
	})
	used, cpuErr := p.cpu()
	r.RestartCPU = used.Seconds() * 1e6 / float64(r.Sessions)
	return errors.Join(err, cpuErr)
}

// fillUntilRejected logs users in, from the number firstUser on, until each of its connections has got the reply OOM.
func fillUntilRejected(ctx context.Context, p *target, f framework, firstUser int) error {
	const connections, batch = 8, 100
	var users atomic.Int64
	users.Store(int64(firstUser - 1))
	var running sync.WaitGroup
	errs := make([]error, connections)
	for i := range errs {
		running.Go(func() {
			conn, err := p.dialRedis(ctx, i)
			if err != nil {
				errs[i] = err
				return
			}
			defer conn.Close()
			for err == nil {
				var commands []command
				for range batch {
					commands = append(commands, f.login(visit{user: int(users.Add(1)), at: time.Now()})...)
				}
				err = conn.send(ctx, commands, 0)
			}
			if !strings.Contains(err.Error(), ": OOM ") {
				errs[i] = err
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// keyCount returns the number of keys in database 0. Each session of the frameworks is one key.
func (t *target) keyCount(ctx context.Context) (int64, error) {
	conn, err := t.dialRedis(ctx, 0)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	return conn.DBSize(ctx).Result()
}

// printCapacity expects each Redis row before that of Hydrastore.
func printCapacity(w io.Writer, all []capacityRow) {
	fmt.Fprintln(w, "| framework | server | sessions in 1 GiB | peak RSS MiB | restart CPU µs per session |")
	fmt.Fprintln(w, "| --- | --- | ---: | ---: | ---: |")
	for i, r := range all {
		redis := all[i-i%2]
		fmt.Fprintf(w, "| %s | %s | %d (%.2f×) | %d | %.1f (%.2f×) |\n", r.Framework, r.Target,
			r.Sessions, float64(r.Sessions)/float64(redis.Sessions), r.Peak>>20, r.RestartCPU, r.RestartCPU/redis.RestartCPU)
	}
}
