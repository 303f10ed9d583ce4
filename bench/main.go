// Command bench compares Hydrastore with etcd, Redis, a bare Echo handler and its own earlier commits. See README.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	serveBystandersIfChild()
	o, err := parse(os.Args[1:], os.Stderr)
	if err != nil {
		os.Exit(2) // parse has printed the error
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err = o.run(ctx, os.Stdout, os.Stderr)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// report is the result of a run. It has one of Rows, Bulk, Views, Sizing, Capacity, Full, Logouts and Pressure.
type report struct {
	Configurations []string      `json:"configurations"`
	Rows           []row         `json:"rows,omitempty"`
	Bulk           []bulkRow     `json:"bulk,omitempty"`
	Views          []viewRow     `json:"page_views,omitempty"`
	Sizing         []sizingRow   `json:"sizing,omitempty"`
	Capacity       []capacityRow `json:"capacity,omitempty"`
	Full           []fullRow     `json:"full,omitempty"`
	Logouts        []logoutRow   `json:"logouts,omitempty"`
	Pressure       []pressureRow `json:"pressure,omitempty"`
	LockHold       *lockHold     `json:"lock_hold,omitempty"` // with Pressure
}

// run starts, measures and stops the targets.
func (o options) run(ctx context.Context, out, progress io.Writer) error {
	dir, err := os.MkdirTemp("", "hydrastore-bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	l := &testbed{dir: dir, store: o.store, nodes: defaultNodes, settings: o.settings, cgroup: o.cgroup}
	if o.curves != "" {
		return o.draw(ctx, l, progress)
	}
	if o.logouts {
		return o.measureLogouts(ctx, l, out, progress)
	}
	var r report
	if measure := o.modeWithOwnTargets(); measure != nil {
		err := measure(ctx, l, &r, progress)
		if err != nil && len(r.Pressure) == 0 { // the finished cases of a long run are still printed
			return err
		}
		return errors.Join(err, r.print(out, o.json))
	}
	var peers []*target
	for _, name := range o.peers {
		fmt.Fprintln(progress, "building and starting", name)
		p, err := l.start(ctx, name)
		if err != nil {
			return err
		}
		defer p.stop()
		peers = append(peers, p)
		r.Configurations = append(r.Configurations, p.configuration(dir))
	}
	if err := o.measure(ctx, peers, &r, progress); err != nil {
		return err
	}
	return r.print(out, o.json)
}

// modeWithOwnTargets returns the chosen measurement if it starts and stops its targets itself, or nil.
func (o options) modeWithOwnTargets() func(context.Context, *testbed, *report, io.Writer) error {
	switch {
	case o.pageViews:
		return o.measurePageViews
	case o.sizing:
		return o.measureSizing
	case o.capacity:
		return o.measureCapacity
	case o.full:
		return o.measureFull
	case o.underPressure:
		return o.measurePressure
	}
	return nil
}

// measure fills the report.
func (o options) measure(ctx context.Context, peers []*target, r *report, progress io.Writer) error {
	if o.bulk > 0 {
		for _, p := range peers {
			seen, err := measureBulk(ctx, p, o.bulk, o.fast, progress)
			if err != nil {
				return err
			}
			r.Bulk = append(r.Bulk, seen)
		}
		return nil
	}
	p := plan{peers: peers, works: o.works, clients: o.clients, time: o.time, turn: o.turn, progress: progress}
	groups, err := p.groups(ctx)
	if err != nil {
		return err
	}
	if err := p.run(ctx, groups); err != nil {
		return err
	}
	r.Rows = rows(groups)
	return nil
}

func (r *report) print(out io.Writer, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(out).Encode(r)
	}
	for _, text := range r.Configurations {
		fmt.Fprintln(out, text)
	}
	switch {
	case len(r.Bulk) > 0:
		printBulk(out, r.Bulk)
	case len(r.Views) > 0:
		printViews(out, r.Views)
	case len(r.Sizing) > 0:
		printSizing(out, r.Sizing)
	case len(r.Capacity) > 0:
		printCapacity(out, r.Capacity)
	case len(r.Full) > 0:
		printFull(out, r.Full)
	case len(r.Logouts) > 0:
		printLogouts(out, r.Logouts)
	case len(r.Pressure) > 0:
		printPressure(out, r.Pressure)
		if r.LockHold != nil {
			r.LockHold.print(out)
		}
	default:
		printTable(out, r.Rows)
	}
	return nil
}
