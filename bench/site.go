package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// connections is the number of client connections to a target: 64 for each of three nodes.
const connections = 192

// site is the sessions of one framework on one target.
type site struct {
	viewOptions
	framework framework
	target    *target
	keys      []session.Key // by user, if the sessions are native
	carts     []int         // by user
	unvisited []int         // users whose sessions have been idle for the think time, in random order
	lastUse   time.Time     // of any session
}

// fill creates the sessions, one per user.
func (s *site) fill(ctx context.Context) error {
	s.carts = make([]int, s.sessions)
	workers, batch := 16, 100
	if s.framework.native && len(s.target.apis) > 0 {
		s.keys = make([]session.Key, s.sessions)
		workers = connections
		batch = 1
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wait sync.WaitGroup
	for w := range workers {
		wait.Go(func() {
			var users []int
			for user := w; user < s.sessions; user += workers {
				users = append(users, user)
			}
			if err := s.logIn(ctx, w, users, batch); err != nil {
				cancel(err)
			}
		})
	}
	wait.Wait()
	s.lastUse = time.Now()
	if ctx.Err() != nil || s.target.sessionCount == nil {
		return context.Cause(ctx)
	}
	// Keys that match no profile would be stored, too, but as plain keys.
	return await(ctx, s.target.servers, func(ctx context.Context) error {
		return s.target.requireSessions(ctx, s.sessions)
	})
}

// logIn creates the sessions of some users over the nth connection.
func (s *site) logIn(ctx context.Context, nth int, users []int, batch int) (err error) {
	if s.keys != nil {
		store, login := s.target.stores[nth%len(s.target.stores)].(load.NodeStore), session.Login{Trusted: true}
		if s.framework.forSite && s.target.hasSites {
			login.Site, _, _ = net.SplitHostPort(s.target.apis[0])
		}
		for _, user := range users {
			login.User = visit{user: user}.userID()
			issued, err := store.Login(ctx, login)
			if err != nil {
				return err
			}
			s.keys[user] = issued.Key
		}
		return nil
	}
	conn, err := s.target.dialRedis(ctx, nth)
	if err != nil {
		return err
	}
	defer conn.Close()
	for users := range slices.Chunk(users, batch) {
		var commands []command
		for _, user := range users {
			commands = append(commands, s.framework.login(visit{user: user, at: time.Now()})...)
		}
		if err := conn.send(ctx, commands, conn.replicas); err != nil {
			return err
		}
	}
	return nil
}

// takeIdle returns n distinct users whose sessions have been idle for the think time. It waits if too few are left.
func (s *site) takeIdle(ctx context.Context, n int) ([]int, error) {
	if len(s.unvisited) < n {
		if err := sleep(ctx, time.Until(s.lastUse.Add(s.thinkTime))); err != nil {
			return nil, err
		}
		s.unvisited = rand.Perm(s.sessions)
	}
	users := s.unvisited[:n]
	s.unvisited = s.unvisited[n:]
	return users, nil
}

// schedule prepares one view for each user. The arrivals are a Poisson process.
func (s *site) schedule(p page, users []int) []view {
	views := make([]view, len(users))
	now := time.Now()
	due := time.Duration(0)
	for i, user := range users {
		due += time.Duration(rand.ExpFloat64() / float64(s.rate) * float64(time.Second))
		if p.changes {
			s.carts[user]++
		}
		v := visit{user: user, cart: s.carts[user], at: now.Add(due)}
		if s.keys != nil {
			views[i] = view{due: due, path: p.path, user: v.userID(), key: s.keys[user]}
		} else {
			views[i] = view{due: due, atOnce: p.saturates, commands: p.commands(v)}
		}
	}
	return views
}

func (s *site) dial(ctx context.Context, p page, nth int) (viewConn, error) {
	switch {
	case s.keys != nil:
		return s.target.dialHTTP(ctx, nth)
	case p.reconnects:
		return s.target.newOneTimeConn(nth)
	}
	return s.target.dialRedis(ctx, nth)
}

// measure performs one run. failures has the error of each failed view.
func (s *site) measure(ctx context.Context, p page) (seen viewStats, failures []error, err error) {
	users, err := s.takeIdle(ctx, s.viewsPerRun())
	if err != nil {
		return seen, nil, err
	}
	conns := make([]viewConn, connections)
	for i := range conns {
		if conns[i], err = s.dial(ctx, p, i); err != nil {
			return seen, nil, fmt.Errorf("connect: %w", err)
		}
		defer conns[i].Close()
	}
	views := s.schedule(p, users)
	before, err := s.target.usage(ctx)
	if err != nil {
		return seen, nil, err
	}
	begin := time.Now()
	took, failures, err := play(ctx, conns, views)
	s.lastUse = time.Now()
	if err != nil {
		return seen, nil, err
	}
	if len(took) == 0 {
		return seen, nil, fmt.Errorf("every view failed: %w", failures[0])
	}
	// Work that a server defers, such as writing touches, belongs to the run.
	const deferredWork = time.Second
	err = sleep(ctx, min(deferredWork, s.thinkTime))
	after, usageErr := s.target.usage(ctx)
	n := float64(len(took))
	seen.P50, seen.P99 = percentiles(took)
	seen.CPU, seen.Disk = (after.cpu-before.cpu).Seconds()*1e6/n, float64(after.written-before.written)/n
	seen.Rate = n / s.lastUse.Sub(begin).Seconds()
	seen.Allocated = float64(after.allocated-before.allocated) / n
	return seen, failures, errors.Join(err, usageErr)
}

// play starts each view when it is due, on the connection that has been idle longest. It returns the latencies of the
// successful views. They count from the due time, so they include any wait for a connection.
func play(ctx context.Context, conns []viewConn, views []view) (took []time.Duration, failures []error, err error) {
	timer, err := newPreciseTimer()
	if err != nil {
		return nil, nil, err
	}
	defer timer.Close()
	var (
		wait  sync.WaitGroup
		mu    sync.Mutex
		queue = make(chan view, len(views))
		begin = time.Now()
	)
	for _, conn := range conns {
		wait.Go(func() {
			for v := range queue {
				if v.atOnce {
					v.due = time.Since(begin)
				}
				err := conn.view(ctx, v)
				latency := time.Since(begin) - v.due
				mu.Lock()
				if err != nil {
					failures = append(failures, err)
				} else {
					took = append(took, latency)
				}
				mu.Unlock()
			}
		})
	}
	for _, v := range views {
		if v.atOnce {
			v.due = 0
		}
		if err = errors.Join(timer.sleepUntil(begin.Add(v.due)), ctx.Err()); err != nil {
			break
		}
		queue <- v
	}
	close(queue)
	wait.Wait()
	return took, failures, err
}
