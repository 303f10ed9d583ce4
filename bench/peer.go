package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// peer is something to measure: servers that answer as one, asked through their usual client.
type peer struct {
	name    string
	does    string // what its client sends for each kind of work
	servers []*server
	stores  []load.Store
	urls    []string // of the servers that speak the Redis protocol
	// endBulk ends all sessions of the policy "bulk" at once, by time. nil = it cannot.
	endBulk func(context.Context) error
	// grow adds so many sessions of the policy "bulk" faster than log-ins can. nil = it cannot.
	grow func(ctx context.Context, sessions int) error
	// recorded is how many sessions the servers hold, those among them that have ended and wait for their removal. nil =
	// it cannot tell.
	recorded func(context.Context) (int, error)
}

// cpu is the processor time of all servers so far.
func (p *peer) cpu() (time.Duration, error) {
	var all time.Duration
	for _, s := range p.servers {
		used, err := s.cpu()
		if err != nil {
			return 0, err
		}
		all += used
	}
	return all, nil
}

// resident is the memory that a server occupies, in bytes: that of the middle one, because one of them may have had
// more to do than the others.
func (p *peer) resident() (int64, error) {
	all := make([]int64, len(p.servers))
	for i, s := range p.servers {
		var err error
		if all[i], err = s.resident(); err != nil {
			return 0, err
		}
	}
	slices.Sort(all)
	return all[len(all)/2], nil
}

// stop ends all servers together.
func (p *peer) stop() {
	var wait sync.WaitGroup
	for _, s := range p.servers {
		wait.Go(s.stop)
	}
	wait.Wait()
}

// ready waits until every store makes a session and finds it.
func (p *peer) ready(ctx context.Context) error {
	for _, store := range p.stores {
		err := await(ctx, p.servers, func(ctx context.Context) error {
			key, err := store.Create(ctx, "first", session.DefaultPolicyName)
			if err != nil {
				return err
			}
			return store.Check(ctx, key, session.Linearizable)
		})
		if err != nil {
			return fmt.Errorf("start %s: %w", p.name, err)
		}
	}
	return nil
}

// configuration is the command line of one server of each kind: all settings are there.
func (p *peer) configuration(dir string) string {
	text := fmt.Sprintf("%s: %s\n", p.name, p.does)
	for i, s := range p.servers {
		if i == 0 || s.command.Path != p.servers[i-1].command.Path {
			text += " "
			for _, arg := range s.command.Args {
				if arg == "" {
					arg = `""`
				}
				text += " " + strings.ReplaceAll(arg, dir+string(filepath.Separator), "")
			}
			text += "\n"
		}
	}
	return text
}

// lab is where the peers of one run are built and live.
type lab struct {
	dir      string
	store    string   // storage.type of Hydrastore
	nodes    int      // of a cluster of Hydrastore
	settings []string // more settings of Hydrastore, as flags
}

// addresses deals out free ones.
func (l *lab) addresses(n int) ([]string, error) {
	all := make([]string, n)
	for i := range all {
		var err error
		if all[i], err = testutil.FreeAddress(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// start builds and starts a peer by its name; names with an @ are earlier commits of Hydrastore.
func (l *lab) start(ctx context.Context, name string) (*peer, error) {
	launch := map[string]func(context.Context, *peer) error{"etcd": l.etcd, "redis": l.redis, "redis-single": l.redisSingle, "echo": l.echo}[name]
	if launch == nil {
		launch = l.hydrastore
	}
	p := &peer{name: name}
	err := launch(ctx, p)
	if err == nil {
		err = p.ready(ctx)
	}
	if err != nil {
		p.stop()
		return nil, err
	}
	return p, nil
}
