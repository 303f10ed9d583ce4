package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	defaultMemoryMiB = 1024 // the default of the Helm chart

	capacityClients = 24
	// A case lasts three of these periods by default. Goodput counts in the last, when the queues have filled.
	defaultPressurePeriod = 5 * time.Second
)

// pressureOptions are the flags of -pressure.
type pressureOptions struct {
	cases         []pressureCase
	period        time.Duration
	bystanderRate int // see bystanderConfig.Rate
	// separate gives the bystanders servers of their own. They then share only the machine with the caller, so their
	// latency is what perfect isolation would achieve on it.
	separate bool
	// load replaces pressureCase.multiple unless it is 0. Below 1, the servers get only what a perfect admission control
	// would let pass, and need to reject nothing.
	load float64
}

// pressureRow is the result of one case on one target. Rates are per second.
type pressureRow struct {
	Case           string         `json:"case"`
	Peer           string         `json:"peer"`
	Capacity       float64        `json:"capacity_per_s"`        // with 24 clients; 0 if the case needs none
	SharedCapacity float64        `json:"shared_capacity_per_s"` // likewise, but beside the bystanders
	Offered        float64        `json:"offered_per_s"`         // in the last period
	Goodput        float64        `json:"goodput_per_s"`         // in the last period
	Sent           int64          `json:"sent"`                  // in all periods
	Unknown        int64          `json:"unknown"`               // of those
	Elections      int64          `json:"elections"`             // from the first connection to the end; 0 for Redis
	Bystanders     bystanderStats `json:"bystanders"`
	Idle           bystanderStats `json:"bystanders_idle"` // without the caller, on equally fast servers
	PeakMemory     int64          `json:"peak_memory_bytes"`
	MemoryMiB      int            `json:"memory_limit_mib"` // of Hydrastore
	Steal          float64        `json:"steal_percent"`    // see stealDuring
}

// measurePressure runs the chosen cases. If they are all, it also measures the state's lock. A failed case does not
// stop the others.
func (o options) measurePressure(ctx context.Context, l *testbed, r *report, progress io.Writer) error {
	l.redisServer = testutil.ToolPath("redis", "bin", "redis-server")
	idle, err := o.measureIdle(ctx, l, r, progress)
	if err != nil {
		return err
	}
	var failures []error
	for _, c := range o.pressure.cases {
		for _, name := range o.peers {
			if c.noControl && name == "redis" {
				continue
			}
			fmt.Fprintf(progress, "%s: %s\n", c.name, name)
			row := pressureRow{Case: c.name, Peer: name, Idle: idle[name], MemoryMiB: cmp.Or(c.memoryMiB, defaultMemoryMiB)}
			if err := o.pressure.measureOnNewServers(ctx, l, c, &row); err != nil {
				failures = append(failures, fmt.Errorf("%s on %s: %w", c.name, name, err))
			} else {
				r.Pressure = append(r.Pressure, row)
			}
			if ctx.Err() != nil {
				return errors.Join(append(failures, ctx.Err())...)
			}
		}
	}
	if len(o.pressure.cases) == len(pressureCases()) {
		fmt.Fprintln(progress, "running the worst case of each command")
		r.LockHold, err = measureLockHold(ctx)
	}
	return errors.Join(append(failures, err)...)
}

// measureIdle measures the bystanders alone, by target.
func (o options) measureIdle(
	ctx context.Context, l *testbed, r *report, progress io.Writer,
) (map[string]bystanderStats, error) {
	idle := map[string]bystanderStats{}
	for _, name := range o.peers {
		fmt.Fprintf(progress, "building and starting %s, and measuring it without pressure\n", name)
		limited := l.withMemory(defaultMemoryMiB)
		err := o.pressure.withBystanders(ctx, limited, name, func(p *target, b *bystanderProcess) (err error) {
			p.description = "pressure"
			r.Configurations = append(r.Configurations, p.configuration(l.dir))
			idle[name], err = b.run(3 * o.pressure.period)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return idle, nil
}

// measureOnNewServers runs a case on the target and with the memory that row names, and fills in the rest of row.
func (o pressureOptions) measureOnNewServers(ctx context.Context, l *testbed, c pressureCase, row *pressureRow) error {
	limited := l.withMemory(row.MemoryMiB)
	limited.linkMbps = c.linkMbps
	limited.rtt = cmp.Or(c.rtt, limited.rtt)
	limited.distantRTT = c.distantRTT
	limited.distantMbps = c.distantMbps
	if c.behindProxy {
		limited.settings = append(limited.settings, "--api-trusted-proxies=127.0.0.1/32")
	}
	return o.withBystanders(ctx, limited, row.Peer, func(p *target, b *bystanderProcess) (err error) {
		row.Steal, err = stealDuring(func() error { return o.measureCase(ctx, c, p, b, row) })
		return err
	})
}

// withMemory returns a testbed whose Hydrastore has this limits.memory, unless -set names another.
func (t *testbed) withMemory(mib int) *testbed {
	limited := *t
	limited.settings = append([]string{fmt.Sprintf("--limits-memory=%dMiB", mib)}, t.settings...)
	return &limited
}

// subdirectory returns a testbed with the same programs, whose targets can run beside those of the same name.
func (t *testbed) subdirectory(name string) (*testbed, error) {
	nested := *t
	nested.dir = filepath.Join(t.dir, name)
	if err := os.Mkdir(nested.dir, 0o700); err != nil {
		return nil, err
	}
	return &nested, os.Symlink(filepath.Join(t.dir, "bin"), filepath.Join(nested.dir, "bin"))
}

// withBystanders starts the caller's target and the bystanders, calls f, and removes both.
func (o pressureOptions) withBystanders(
	ctx context.Context, l *testbed, name string, f func(*target, *bystanderProcess) error,
) error {
	p, err := l.start(ctx, name)
	if err != nil {
		return err
	}
	defer os.RemoveAll(filepath.Join(l.dir, name))
	defer p.stop()
	ofBystanders := p
	if o.separate {
		if l, err = l.subdirectory("separate"); err != nil {
			return err
		}
		defer os.RemoveAll(l.dir)
		if ofBystanders, err = l.start(ctx, name); err != nil {
			return err
		}
		defer ofBystanders.stop()
	}
	b, err := startBystanders(ctx, l, ofBystanders, o.bystanderRate)
	if err != nil {
		return err
	}
	defer b.stop()
	syscall.Sync() // or the writeback of builds and earlier cases would stall the commits of this one
	return f(p, b)
}

func (o pressureOptions) measureCase(
	ctx context.Context, c pressureCase, p *target, b *bystanderProcess, row *pressureRow,
) (err error) {
	newCaller, err := c.prepare(ctx, p)
	if err != nil {
		return fmt.Errorf("prepare: %w", err)
	}
	if c.degradesServers() {
		if row.Idle, err = b.run(3 * o.period); err != nil {
			return err
		}
	}
	if c.multiple > 0 {
		if row.Capacity, err = o.measureCapacity(ctx, newCaller); err != nil {
			return err
		}
		if row.SharedCapacity, err = o.measureSharedCapacity(ctx, newCaller, b); err != nil {
			return err
		}
	}
	firstTerm, err := p.term(ctx)
	if err != nil {
		return err
	}
	var (
		requests                tally
		work                    sync.WaitGroup
		memoryErr, bystanderErr error
	)
	running, stop := context.WithCancel(ctx)
	callers := connectCallers(running, c.connections, newCaller)
	peakMemory := p.peakResident
	if c.withSockets {
		peakMemory = p.peakWithSockets
	}
	work.Go(func() { row.PeakMemory, memoryErr = peakMemory(running) })
	if c.multiple > 0 {
		work.Go(func() { requests.offer(running, callers, cmp.Or(o.load, c.multiple)*row.Capacity) })
	} else {
		work.Go(func() { requests.hammer(running, callers) })
	}
	work.Go(func() { row.Bystanders, bystanderErr = b.run(3 * o.period) })
	if err = sleep(ctx, 2*o.period); err == nil {
		row.Offered, row.Goodput, err = requests.ratesDuring(ctx, o.period)
	}
	stop() // first, or bystanders that a server starves would prolong the case
	work.Wait()
	row.Sent, row.Unknown = requests.sent.Load(), requests.byOutcome[unknown].Load()
	if err = errors.Join(err, memoryErr, bystanderErr); err != nil {
		return err
	}
	// A node may still be closing the caller's connections.
	return await(ctx, p.servers, func(ctx context.Context) error {
		lastTerm, err := p.term(ctx)
		row.Elections = lastTerm - firstTerm
		return err
	})
}

// measureCapacity returns the requests per second that a few clients get without a pause.
func (o pressureOptions) measureCapacity(ctx context.Context, newCaller callerFactory) (float64, error) {
	var (
		requests tally
		work     sync.WaitGroup
	)
	running, stop := context.WithCancel(ctx)
	callers := connectCallers(running, capacityClients, newCaller)
	work.Go(func() { requests.hammer(running, callers) })
	_, capacity, err := requests.ratesDuring(ctx, o.period)
	stop()
	work.Wait()
	if err == nil && capacity == 0 {
		err = errors.New("no request succeeded without pressure")
	}
	return capacity, err
}

// measureSharedCapacity is measureCapacity while the bystanders take their part of the processors, as they do during
// the overload.
func (o pressureOptions) measureSharedCapacity(
	ctx context.Context, newCaller callerFactory, b *bystanderProcess,
) (float64, error) {
	bystanderErr := make(chan error)
	go func() {
		_, err := b.run(o.period)
		bystanderErr <- err
	}()
	capacity, err := o.measureCapacity(ctx, newCaller)
	return capacity, errors.Join(err, <-bystanderErr)
}

// connectCallers returns n callers. Those that a server refuses try again at their first request.
func connectCallers(ctx context.Context, n int, newCaller callerFactory) []*caller {
	callers := make([]*caller, n)
	for i := range callers {
		callers[i] = newCaller(i)
		_ = callers[i].connect(ctx)
	}
	return callers
}

// printPressure writes a Markdown table, and the first error of each row that has one.
func printPressure(w io.Writer, all []pressureRow) {
	fmt.Fprintln(w, "| case | servers | capacity/s | offered/s | goodput/s | shared capacity/s | unknown "+
		"| others' errors | elections | application p99 ms | site p99 ms | slowest login ms | peak MiB | steal % |")
	fmt.Fprintln(w, "| --- | --- "+strings.Repeat("| ---: ", 12)+"|")
	cell := func(format string, value, base float64) string {
		if base == 0 {
			return fmt.Sprintf(format, value)
		}
		return fmt.Sprintf(format+" (%.2f×)", value, value/base)
	}
	for _, r := range all {
		seen := r.Bystanders
		shared := "0"
		if r.SharedCapacity > 0 {
			shared = fmt.Sprintf("%.0f (%.2f×)", r.SharedCapacity, r.Goodput/r.SharedCapacity)
		}
		fmt.Fprintf(w, "| %s | %s | %.0f | %s | %s | %s | %d of %d | %d | %d | %s | %s | %s | %d of %d | %.0f |\n",
			r.Case, r.Peer, r.Capacity, cell("%.0f", r.Offered, r.Capacity), cell("%.0f", r.Goodput, r.Capacity), shared,
			r.Unknown, r.Sent, seen.Errors, r.Elections,
			cell("%.1f", seen.ApplicationP99, r.Idle.ApplicationP99), cell("%.1f", seen.SiteP99, r.Idle.SiteP99),
			cell("%.0f", seen.SlowestLogin, r.Idle.SlowestLogin), r.PeakMemory>>20, r.MemoryMiB, r.Steal)
	}
	for _, r := range all {
		if r.Bystanders.FirstError != "" {
			fmt.Fprintf(w, "\n%s on %s: %s\n", r.Case, r.Peer, r.Bystanders.FirstError)
		}
	}
}
