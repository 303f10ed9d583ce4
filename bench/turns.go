package main

import (
	"context"
	"fmt"
	"io"
	"time"
)

// plan describes a run. Targets take short alternating turns, so background load affects all of them equally.
type plan struct {
	peers    []*target
	works    []workload
	clients  []int
	time     time.Duration // total; a started round is completed
	turn     time.Duration
	progress io.Writer
}

// cell is one table row: the turns of one target with one workload and client count.
type cell struct {
	work    workload
	clients int
	peer    *target
	load    driver
	turns   []stats
}

// group is a set of cells that are compared. The first is the baseline.
type group []*cell

// groups prepares the sessions for every cell.
func (p plan) groups(ctx context.Context) ([]group, error) {
	const callers = 16
	var all []group
	for _, w := range p.works {
		loads := map[*target]driver{}
		for _, peer := range p.peers {
			if !w.supportedBy(peer) {
				continue
			}
			loads[peer] = w.driverFor(peer)
			if err := loads[peer].CreateSessions(ctx, callers); err != nil {
				return nil, fmt.Errorf("prepare %s for %s: %w", peer.name, w.name, err)
			}
		}
		for _, clients := range p.clients {
			var g group
			for _, peer := range p.peers {
				if loads[peer] != nil {
					g = append(g, &cell{work: w, clients: clients, peer: peer, load: loads[peer]})
				}
			}
			if len(g) > 0 {
				all = append(all, g)
			}
		}
	}
	return all, nil
}

// run gives every cell one turn per round until the time is up. Cancelling ctx after the first round ends the run
// without an error.
func (p plan) run(ctx context.Context, groups []group) error {
	begin := time.Now()
	for round := 0; round == 0 || time.Since(begin) < p.time; round++ {
		for _, g := range groups {
			done := min(100, 100*time.Since(begin)/p.time)
			fmt.Fprintf(p.progress, "%3d %%  round %d, %s, clients: %d", done, round+1, g[0].work.name, g[0].clients)
			err := g.round(ctx, round, p.turn, p.progress)
			if ctx.Err() != nil && round > 0 {
				return nil
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// round alternates between forward and reverse order, so that no cell always runs in the same position.
func (g group) round(ctx context.Context, round int, turn time.Duration, progress io.Writer) error {
	for i := range g {
		c := g[i]
		if round%2 == 1 {
			c = g[len(g)-1-i]
		}
		// A single client uses a different server in each round.
		seen, err := measure(ctx, c.peer, c.load, c.clients, round, turn)
		if err != nil {
			return fmt.Errorf("%s, clients: %d: %w", c.work.name, c.clients, err)
		}
		c.turns = append(c.turns, seen)
		fmt.Fprintf(progress, "  %s %.0f µs", c.peer.name, seen.CPU)
	}
	fmt.Fprintln(progress)
	return nil
}
