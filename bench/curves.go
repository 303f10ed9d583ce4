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

// curve is how one kind of cost grows.
type curve struct {
	Name   string
	Points []point
}

// chart is some curves over the same thing that grows.
type chart struct {
	Title  string
	Curves []curve
}

// What grows. All but one thing stay at these: three nodes, 64 clients, no attributes, some thousand sessions.
var (
	growingNodes      = []int{1, 3, 5}
	growingClients    = []int{1, 4, 16, 64, 256}
	growingAttributes = []int{10, 100, 1000, 4000}
)

const (
	usualNodes   = 3
	usualClients = 64
	curveTurns   = 3
)

// surveyor measures the points of all curves.
type surveyor struct {
	lab      *lab
	turn     time.Duration
	most     int // sessions
	progress io.Writer
}

// draw measures all curves and writes the picture.
func (o options) draw(ctx context.Context, l *lab, progress io.Writer) error {
	s := surveyor{lab: l, turn: o.turn, most: o.bulk, progress: progress}
	if s.most == 0 {
		s.most = 1_000_000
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

// charts measures everything.
func (s *surveyor) charts(ctx context.Context) ([]chart, error) {
	nodes := newCosts("µs of CPU by nodes")
	var rest []chart
	for _, n := range growingNodes {
		err := s.withCluster(ctx, n, func(p *peer) error {
			if err := s.costs(ctx, p, &nodes, n, usualClients, p.stores); err != nil || n != usualNodes {
				return err
			}
			var err error
			rest, err = s.onUsualCluster(ctx, p)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return append(rest, nodes), nil
}

// withCluster lends a cluster of so many nodes.
func (s *surveyor) withCluster(ctx context.Context, nodes int, use func(*peer) error) error {
	l := *s.lab
	l.nodes, l.dir = nodes, filepath.Join(l.dir, strconv.Itoa(nodes))
	if err := os.Mkdir(l.dir, 0o700); err != nil {
		return err
	}
	fmt.Fprintf(s.progress, "building and starting a cluster of %d\n", nodes)
	p, err := l.start(ctx, "hydrastore")
	if err != nil {
		return err
	}
	defer p.stop()
	return use(p)
}

// onUsualCluster lets clients, attributes and at last sessions grow.
func (s *surveyor) onUsualCluster(ctx context.Context, p *peer) ([]chart, error) {
	clients, attributes := newCosts("µs of CPU by clients"), newCosts("µs of CPU by bytes of attributes")
	for _, n := range growingClients {
		if err := s.costs(ctx, p, &clients, n, n, p.stores); err != nil {
			return nil, err
		}
	}
	for _, size := range growingAttributes {
		if err := s.costs(ctx, p, &attributes, size, usualClients, withAttributes(p.stores, size)); err != nil {
			return nil, err
		}
	}
	sessions, err := s.growSessions(ctx, p)
	return append(sessions, clients, attributes), err
}

// growSessions measures cost and memory with ten times as many sessions each time, up to the most.
func (s *surveyor) growSessions(ctx context.Context, p *peer) ([]chart, error) {
	costs := newCosts("µs of CPU by sessions")
	memory := chart{Title: "Bytes of memory for each session, by sessions", Curves: []curve{{Name: "one node"}}}
	empty, err := p.resident()
	if err != nil {
		return nil, err
	}
	const first, step = 10_000, 10
	for have, want := 0, min(first, s.most); have < s.most; want = min(want*step, s.most) {
		fmt.Fprintf(s.progress, "%d sessions\n", want)
		if err := p.grow(ctx, want-have); err != nil {
			return nil, err
		}
		have = want
		select {
		case <-time.After(settle):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		full, err := p.resident()
		if err != nil {
			return nil, err
		}
		bytes := float64(full-empty) / float64(have)
		memory.Curves[0].Points = append(memory.Curves[0].Points, point{float64(have), bytes})
		if err := s.costs(ctx, p, &costs, have, usualClients, p.stores); err != nil {
			return nil, err
		}
	}
	return []chart{costs, memory}, nil
}

// newCosts is a chart without points: what a log-in and a check cost.
func newCosts(title string) chart {
	return chart{Title: title, Curves: []curve{{Name: "log-in"}, {Name: "check"}}}
}

// costs adds a point to each of the chart's curves.
func (s *surveyor) costs(ctx context.Context, p *peer, c *chart, x, clients int, stores []load.Store) error {
	for i, work := range []load.Work{load.Create, load.Check} {
		l := sessionLoad{peer: p.name, Load: &load.Load{
			Work: work, Stores: stores, Policy: session.DefaultPolicyName, Sessions: 1000,
		}}
		if err := l.Prepare(ctx, usualClients); err != nil {
			return err
		}
		var turns []figures
		for turn := range curveTurns {
			seen, err := measure(ctx, p, l, clients, turn, s.turn)
			if err != nil {
				return err
			}
			turns = append(turns, seen)
		}
		cost := typical(turns).CPU
		fmt.Fprintf(s.progress, "%s at %d: %s %.0f µs\n", c.Title, x, c.Curves[i].Name, cost)
		c.Curves[i].Points = append(c.Curves[i].Points, point{float64(x), cost})
	}
	return nil
}

// attributed makes sessions with an attribute.
type attributed struct {
	load.Node
	value json.RawMessage
}

// Create implements load.Store.
func (a attributed) Create(ctx context.Context, user, policy string) (session.Key, error) {
	issued, err := a.Login(ctx, session.Login{
		User: user, Vouched: true, Policy: policy, Attributes: session.Attributes{"data": a.value},
	})
	return issued.Key, err
}

// withAttributes are the same stores, whose sessions have an attribute of that size.
func withAttributes(stores []load.Store, size int) []load.Store {
	var all []load.Store
	for _, s := range stores {
		value := json.RawMessage(`"` + strings.Repeat("a", size) + `"`)
		all = append(all, attributed{Node: s.(load.Node), value: value})
	}
	return all
}
