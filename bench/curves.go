package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// point is one measurement.
type point struct{ X, Y float64 }

// curve is one cost as a function of a parameter.
type curve struct {
	Name   string
	Points []point
}

// chart is a set of curves over the same parameter.
type chart struct {
	Title  string
	Curves []curve
}

// The parameters. One varies at a time; the others stay at three nodes, 64 clients, no attributes and a few thousand
// sessions.
var (
	nodeCounts     = []int{1, 3, 5}
	clientCounts   = []int{1, 4, 16, 64, 256}
	attributeSizes = []int{10, 100, 1000, 4000}
)

const (
	defaultNodes   = 3
	defaultClients = 64
	curveTurns     = 3
)

// curveRunner measures the points of all curves.
type curveRunner struct {
	lab         *testbed
	turn        time.Duration
	maxSessions int
	progress    io.Writer
}

// draw measures all curves and writes the SVG.
func (o options) draw(ctx context.Context, l *testbed, progress io.Writer) error {
	s := curveRunner{lab: l, turn: o.turn, maxSessions: o.bulk, progress: progress}
	if s.maxSessions == 0 {
		s.maxSessions = 1_000_000
	}
	all, err := s.charts(ctx)
	if err != nil {
		return err
	}
	picture, err := os.Create(o.curves)
	if err != nil {
		return err
	}
	return errors.Join(drawCharts(picture, all), picture.Close())
}

// charts measures all curves.
func (r *curveRunner) charts(ctx context.Context) ([]chart, error) {
	nodes := newCosts("µs of CPU by nodes")
	var rest []chart
	for _, n := range nodeCounts {
		err := r.withCluster(ctx, n, func(p *target) error {
			if err := r.costs(ctx, p, &nodes, n, defaultClients, p.stores); err != nil || n != defaultNodes {
				return err
			}
			var err error
			rest, err = r.onDefaultCluster(ctx, p)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return append(rest, nodes), nil
}

// withCluster calls use with a temporary cluster of the given size.
func (r *curveRunner) withCluster(ctx context.Context, nodes int, use func(*target) error) error {
	l := *r.lab
	l.nodes, l.dir = nodes, filepath.Join(l.dir, strconv.Itoa(nodes))
	if err := os.Mkdir(l.dir, 0o700); err != nil {
		return err
	}
	fmt.Fprintf(r.progress, "building and starting a cluster of %d\n", nodes)
	p, err := l.start(ctx, "hydrastore")
	if err != nil {
		return err
	}
	defer p.stop()
	return use(p)
}

// onDefaultCluster varies clients, attribute size and finally the session count.
func (r *curveRunner) onDefaultCluster(ctx context.Context, p *target) ([]chart, error) {
	clients, attributes := newCosts("µs of CPU by clients"), newCosts("µs of CPU by bytes of attributes")
	for _, n := range clientCounts {
		if err := r.costs(ctx, p, &clients, n, n, p.stores); err != nil {
			return nil, err
		}
	}
	for _, size := range attributeSizes {
		if err := r.costs(ctx, p, &attributes, size, defaultClients, withAttributes(p.stores, size)); err != nil {
			return nil, err
		}
	}
	sessions, err := r.growSessions(ctx, p)
	return append(sessions, clients, attributes), err
}

// growSessions measures cost and memory at each tenfold session count, up to maxSessions.
func (r *curveRunner) growSessions(ctx context.Context, p *target) ([]chart, error) {
	costs := newCosts("µs of CPU by sessions")
	memory := chart{Title: "Bytes of memory for each session, by sessions", Curves: []curve{{Name: "one node"}}}
	empty, err := p.resident()
	if err != nil {
		return nil, err
	}
	const first, step = 10_000, 10
	for have, want := 0, min(first, r.maxSessions); have < r.maxSessions; want = min(want*step, r.maxSessions) {
		fmt.Fprintf(r.progress, "%d sessions\n", want)
		if err := p.grow(ctx, want-have); err != nil {
			return nil, err
		}
		have = want
		select {
		case <-time.After(settleTime):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		full, err := p.resident()
		if err != nil {
			return nil, err
		}
		bytes := float64(full-empty) / float64(have)
		memory.Curves[0].Points = append(memory.Curves[0].Points, point{float64(have), bytes})
		if err := r.costs(ctx, p, &costs, have, defaultClients, p.stores); err != nil {
			return nil, err
		}
	}
	return []chart{costs, memory}, nil
}

// newCosts returns an empty chart for the cost of logins and checks.
func newCosts(title string) chart {
	return chart{Title: title, Curves: []curve{{Name: "login"}, {Name: "check"}}}
}

// costs adds a point to each of the chart's curves.
func (r *curveRunner) costs(ctx context.Context, p *target, c *chart, x, clients int, stores []load.Store) error {
	for i, work := range []load.Workload{load.Create, load.Check} {
		l := sessionLoad{peer: p.name, Generator: &load.Generator{
			Workload: work, Stores: stores, Policy: session.DefaultPolicyName, Sessions: 1000,
		}}
		if err := l.CreateSessions(ctx, defaultClients); err != nil {
			return err
		}
		var turns []stats
		for turn := range curveTurns {
			seen, err := measure(ctx, p, l, clients, turn, r.turn)
			if err != nil {
				return err
			}
			turns = append(turns, seen)
		}
		cost := typical(turns).CPU
		fmt.Fprintf(r.progress, "%s at %d: %s %.0f µs\n", c.Title, x, c.Curves[i].Name, cost)
		c.Curves[i].Points = append(c.Curves[i].Points, point{float64(x), cost})
	}
	return nil
}

// attributeStore creates sessions with an attribute.
type attributeStore struct {
	load.NodeStore
	value json.RawMessage
}

// Create implements load.Store.
func (a attributeStore) Create(ctx context.Context, user, policy string) (session.Key, error) {
	issued, err := a.Login(ctx, session.Login{
		User: user, Trusted: true, Policy: policy, Attributes: session.Attributes{"data": a.value},
	})
	return issued.Key, err
}

// withAttributes wraps stores so that their sessions have an attribute of the given size.
func withAttributes(stores []load.Store, size int) []load.Store {
	var all []load.Store
	for _, s := range stores {
		value := json.RawMessage(`"` + strings.Repeat("a", size) + `"`)
		all = append(all, attributeStore{NodeStore: s.(load.NodeStore), value: value})
	}
	return all
}
