package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// viewRuns is the number of runs whose median a row shows.
const viewRuns = 3

// viewOptions are the flags of -page-views.
type viewOptions struct {
	frameworks []framework
	sessions   int
	rate       int           // views per second
	duration   time.Duration // of one run
	thinkTime  time.Duration // the minimum idle time of a session before a view
	tls        bool
	rtt        time.Duration
}

func (o viewOptions) viewsPerRun() int { return int(float64(o.rate) * o.duration.Seconds()) }

// viewStats are the results of one run, the medians of several, or the ratios of two medians.
type viewStats struct {
	P50       float64 `json:"p50_ms"`
	P99       float64 `json:"p99_ms"`
	CPU       float64 `json:"cpu_us"`           // of all servers, per successful view
	Disk      float64 `json:"disk_bytes"`       // written by all servers, per successful view
	Memory    float64 `json:"memory_bytes"`     // anonymous RSS of one server divided by the sessions
	Rate      float64 `json:"views_per_second"` // successful ones
	Allocated float64 `json:"allocated_bytes"`  // by one follower, per successful view of the cluster
}

// viewRow is one line of the table.
type viewRow struct {
	Framework string `json:"framework"`
	Page      string `json:"page"`
	Peer      string `json:"peer"`
	viewStats
	// Ratios are relative to the first target; 0 where its figure is not positive.
	Ratios viewStats `json:"ratios"`
	Errors int       `json:"errors"` // failed views of all runs
}

// measurePageViews measures one framework after the other, each on new servers.
func (o options) measurePageViews(ctx context.Context, l *testbed, r *report, progress io.Writer) error {
	v := o.views
	l.redisServer, l.rtt = testutil.ToolPath("redis", "bin", "redis-server"), v.rtt
	if v.tls {
		if err := l.enableTLS(); err != nil {
			return err
		}
	}
	for _, f := range v.frameworks {
		if err := o.measureFramework(ctx, l, f, r, progress); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	r.Configurations = append(r.Configurations, fmt.Sprintf(
		"%d views/s over %d connections · %d sessions, idle ≥ %v · TLS %t · added RTT %v · median of %d × %v\n",
		v.rate, connections, v.sessions, v.thinkTime, v.tls, v.rtt, viewRuns, v.duration))
	return nil
}

func (o options) measureFramework(ctx context.Context, l *testbed, f framework, r *report, progress io.Writer) error {
	ctx, cancel := context.WithCancel(ctx) // stops the relays
	defer cancel()
	sites := make([]*site, len(o.peers))
	for i, name := range o.peers {
		fmt.Fprintf(progress, "%s: starting %s and creating %d sessions\n", f.name, name, o.views.sessions)
		p, err := l.start(ctx, name)
		if err != nil {
			return err
		}
		defer os.RemoveAll(filepath.Join(l.dir, name))
		defer p.stop()
		if len(p.urls) == 0 {
			return fmt.Errorf("%s does not support the Redis protocol", name)
		}
		if len(r.Configurations) < len(o.peers) {
			p.description = "page views"
			r.Configurations = append(r.Configurations, p.configuration(l.dir))
		}
		sites[i] = &site{viewOptions: o.views, framework: f, target: p}
		if err := sites[i].fill(ctx); err != nil {
			return fmt.Errorf("create sessions in %s: %w", name, err)
		}
	}
	fmt.Fprintf(progress, "%s: leaving the sessions idle for %v\n", f.name, o.views.thinkTime)
	if err := sleep(ctx, o.views.thinkTime); err != nil {
		return err
	}
	memory := make([]float64, len(sites))
	for i, s := range sites {
		full, err := s.target.resident()
		if err != nil {
			return err
		}
		memory[i] = float64(full) / float64(s.sessions)
	}
	for _, p := range f.pages {
		rows, err := measurePage(ctx, sites, p, memory, progress)
		if err != nil {
			return err
		}
		r.Views = append(r.Views, rows...)
	}
	return nil
}

// measurePage returns one row for each site. The sites alternate, so background load affects all of them.
func measurePage(ctx context.Context, sites []*site, p page, memory []float64, progress io.Writer) ([]viewRow, error) {
	rows, runs := make([]viewRow, len(sites)), make([][]viewStats, len(sites))
	for range viewRuns {
		for i, s := range sites {
			seen, failures, err := s.measure(ctx, p)
			if err != nil {
				return nil, fmt.Errorf("%s, %s: %w", p.name, s.target.name, err)
			}
			fmt.Fprintf(progress, "%s, %s, %s: p50 %.2f ms\n", s.framework.name, p.name, s.target.name, seen.P50)
			if len(failures) > 0 {
				fmt.Fprintf(progress, "%d views failed, the first with: %v\n", len(failures), failures[0])
			}
			seen.Memory = memory[i]
			runs[i] = append(runs[i], seen)
			rows[i].Errors += len(failures)
		}
	}
	for i, s := range sites {
		r := &rows[i]
		r.Framework = s.framework.name
		r.Page = p.name
		r.Peer = s.target.name
		r.viewStats = combine(runs[i], median)
		r.Ratios = combine([]viewStats{r.viewStats, rows[0].viewStats}, quotient)
	}
	return rows, nil
}

// combine reduces each field of all to one value.
func combine(all []viewStats, reduce func([]float64) float64) viewStats {
	field := func(get func(viewStats) float64) float64 {
		values := make([]float64, len(all))
		for i, s := range all {
			values[i] = get(s)
		}
		return reduce(values)
	}
	return viewStats{
		P50:       field(func(s viewStats) float64 { return s.P50 }),
		P99:       field(func(s viewStats) float64 { return s.P99 }),
		CPU:       field(func(s viewStats) float64 { return s.CPU }),
		Disk:      field(func(s viewStats) float64 { return s.Disk }),
		Memory:    field(func(s viewStats) float64 { return s.Memory }),
		Rate:      field(func(s viewStats) float64 { return s.Rate }),
		Allocated: field(func(s viewStats) float64 { return s.Allocated }),
	}
}

func quotient(pair []float64) float64 {
	if pair[1] <= 0 {
		return 0
	}
	return pair[0] / pair[1]
}

func median[T cmp.Ordered](values []T) T {
	slices.Sort(values)
	return values[len(values)/2]
}

// printViews writes a Markdown table.
func printViews(w io.Writer, all []viewRow) {
	fmt.Fprintln(w, "| framework | page | servers | views/s | p50 ms | p99 ms | CPU µs | disk bytes | RSS bytes | "+
		"allocated bytes | errors |")
	fmt.Fprintln(w, "| --- | --- | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |")
	cell := func(decimals int, value, ratio float64) string {
		if ratio == 0 {
			return fmt.Sprintf("%.*f", decimals, value)
		}
		return fmt.Sprintf("%.*f (%.2f×)", decimals, value, ratio)
	}
	for _, r := range all {
		fmt.Fprintf(w, "| %s | %s | %s | %s | %s | %s | %s | %s | %s | %.0f | %d |\n", r.Framework, r.Page, r.Peer,
			cell(0, r.Rate, r.Ratios.Rate),
			cell(2, r.P50, r.Ratios.P50), cell(2, r.P99, r.Ratios.P99), cell(0, r.CPU, r.Ratios.CPU),
			cell(0, r.Disk, r.Ratios.Disk), cell(0, r.Memory, r.Ratios.Memory), r.Allocated, r.Errors)
	}
}
