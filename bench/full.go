package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	fullViewRate = 1000 // changed views per second
	// The sessions' values shrink from the first size to the second, which is in another size class.
	fullValueBytes, resizedValueBytes = 1100, 950
	// viewedUsers is less than the number of sessions that fit.
	viewedUsers = 400_000
)

// fullRow is what happened during one operation on a cluster whose quota is full.
type fullRow struct {
	Operation string  `json:"operation"`
	Seconds   float64 `json:"seconds"`
	Peak      int64   `json:"peak_resident_bytes"` // anonymous RSS of any node
	Views     int     `json:"views"`
	Errors    int     `json:"errors"`
	P99       float64 `json:"p99_ms"`
}

// fullCluster is three nodes whose application has filled its quota. The last node is the one that fails.
type fullCluster struct {
	all        *target
	healthy    *target // the others
	valueBytes atomic.Int64
	users      int // of the first fill, numbered from 1
	backupFile string
	progress   io.Writer
}

// measureFull fails if a node exits, or if an operation fails.
func (o options) measureFull(ctx context.Context, l *testbed, r *report, progress io.Writer) error {
	l.limitMemory()
	p, err := l.start(ctx, "hydrastore")
	if err != nil {
		return err
	}
	defer p.stop()
	c := &fullCluster{
		all: p, healthy: &target{urls: p.urls[:2]}, backupFile: filepath.Join(l.dir, "backup"), progress: progress,
	}
	c.valueBytes.Store(fullValueBytes)
	for _, step := range []struct {
		name      string
		run       func(context.Context) error
		withViews bool
	}{
		{"logins until OOM", c.fill, false},
		{"backup", c.backUp, true},
		{"all values change size; snapshot", c.resize, true},
		{"restart of a follower", c.restartWithLeader(0), true},
		{"restart of the leader", c.restartWithLeader(2), true},
		{"rejoin by snapshot", c.rejoin, true},
		{"restore of the backup", c.restore, false},
	} {
		fmt.Fprintln(progress, step.name)
		row := fullRow{Operation: step.name}
		if err := c.measure(ctx, &row, step.run, step.withViews); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		fmt.Fprintf(progress, "%+v\n", row)
		r.Full = append(r.Full, row)
	}
	return nil
}

func (c *fullCluster) measure(ctx context.Context, r *fullRow, run func(context.Context) error, withViews bool) error {
	running, done := context.WithCancel(ctx)
	var background sync.WaitGroup
	var viewErr, sampleErr error
	background.Go(func() { r.Peak, sampleErr = c.all.peakResident(running) })
	if withViews {
		background.Go(func() { viewErr = c.view(ctx, running.Done(), r) })
	}
	begin := time.Now()
	err := run(ctx)
	r.Seconds = time.Since(begin).Seconds()
	done()
	background.Wait()
	return errors.Join(err, viewErr, sampleErr)
}

func (c *fullCluster) framework() framework { return express("", int(c.valueBytes.Load())) }

// view performs changed views at the healthy nodes until done is closed.
func (c *fullCluster) view(ctx context.Context, done <-chan struct{}, r *fullRow) (err error) {
	conns := make([]viewConn, connections)
	for i := range conns {
		if conns[i], err = c.healthy.dialRedis(ctx, i); err != nil {
			return err
		}
		defer conns[i].Close()
	}
	var all []time.Duration
	for {
		select {
		case <-done:
			_, r.P99 = percentiles(all)
			return nil
		default:
		}
		s := &site{viewOptions: viewOptions{rate: fullViewRate}, carts: make([]int, viewedUsers+1)}
		users := make([]int, fullViewRate)
		for i := range users {
			users[i] = 1 + rand.IntN(viewedUsers)
		}
		took, failures, err := play(ctx, conns, s.schedule(c.framework().pages[1], users))
		if err != nil {
			return err
		}
		if len(failures) > 0 {
			fmt.Fprintf(c.progress, "%d views failed, the first with: %v\n", len(failures), failures[0])
		}
		all = append(all, took...)
		r.Views += len(users)
		r.Errors += len(failures)
	}
}

func (c *fullCluster) fill(ctx context.Context) error {
	if err := fillUntilRejected(ctx, c.healthy, c.framework(), 1); err != nil {
		return err
	}
	count, err := c.healthy.keyCount(ctx)
	c.users = int(count)
	return err
}

func (c *fullCluster) backUp(ctx context.Context) error {
	operator, err := c.all.operator(1)
	if err != nil {
		return err
	}
	backup, err := operator.Backup(ctx)
	if err != nil {
		return err
	}
	defer backup.Close()
	file, err := os.Create(c.backupFile)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, backup)
	return errors.Join(err, file.Close())
}

func (c *fullCluster) restore(ctx context.Context) error {
	operator, err := c.all.operator(1)
	if err != nil {
		return err
	}
	file, err := os.Open(c.backupFile)
	if err != nil {
		return err
	}
	defer file.Close()
	restored, err := operator.Restore(ctx, file, session.RestoreOptions{Sessions: session.KeepSessions})
	if err == nil && restored.Sessions < c.users {
		err = fmt.Errorf("%d of %d sessions were restored", restored.Sessions, c.users)
	}
	return err
}

// resize shrinks all values in random order, and fills the memory that this frees with new sessions.
func (c *fullCluster) resize(ctx context.Context) error {
	c.valueBytes.Store(resizedValueBytes)
	if err := c.overwriteUntilSnapshot(ctx); err != nil {
		return err
	}
	return fillUntilRejected(ctx, c.healthy, c.framework(), 2*c.users)
}

// overwrite saves a random choice of the sessions of the first fill, or all of them if count exceeds their number.
func (c *fullCluster) overwrite(ctx context.Context, count int) error {
	const workers, batch = 8, 100
	s := &site{framework: c.framework(), target: c.healthy}
	users := rand.Perm(c.users - workers*batch) // the last logins have gaps
	users = slices.DeleteFunc(users, func(user int) bool { return user == 0 })
	users = users[:min(count, len(users))]
	var running sync.WaitGroup
	errs := make([]error, workers)
	for i := range workers {
		running.Go(func() { errs[i] = s.logIn(ctx, i, users[i*len(users)/workers:(i+1)*len(users)/workers], batch) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// overwriteUntilSnapshot overwrites all sessions of the first fill, until each healthy node has begun and finished a
// snapshot.
func (c *fullCluster) overwriteUntilSnapshot(ctx context.Context) error {
	begin := time.Now()
	lacksSnapshot := func(s *server) bool { return len(snapshotPositions(s, begin)) == 0 }
	for slices.ContainsFunc(c.all.servers[:2], lacksSnapshot) {
		if err := c.overwrite(ctx, c.users); err != nil {
			return err
		}
	}
	return nil
}

// snapshotPositions returns the term and index of each finished snapshot that a node has begun since a time.
func snapshotPositions(s *server, since time.Time) (positions []string) {
	paths, _ := filepath.Glob(filepath.Join(s.command.Dir, "snapshots", "*[0-9]")) // the pattern is valid
	for _, path := range paths {
		var term, index, beginMS int64
		_, err := fmt.Sscanf(filepath.Base(path), "%d-%d-%d", &term, &index, &beginMS)
		if err == nil && beginMS >= since.UnixMilli() {
			positions = append(positions, fmt.Sprint(term, "-", index))
		}
	}
	return positions
}

// restartWithLeader returns a step that makes the nth node the leader, and then kills and restarts the last node.
func (c *fullCluster) restartWithLeader(nth int) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := c.all.makeLeader(ctx, nth); err != nil {
			return err
		}
		if err := c.all.restartServer(ctx, 2); err != nil {
			return err
		}
		return c.awaitLastNode(ctx)
	}
}

// rejoin pauses a node with its full state, until the leader has compacted the entries that it misses.
func (c *fullCluster) rejoin(ctx context.Context) error {
	paused, begin := c.all.servers[2], time.Now()
	err := errors.Join(
		paused.command.Process.Signal(syscall.SIGSTOP),
		c.overwrite(ctx, c.users/4), // more than the log keeps before a snapshot
		c.overwriteUntilSnapshot(ctx),
		paused.command.Process.Signal(syscall.SIGCONT),
		c.awaitLastNode(ctx),
	)
	offered := slices.Concat(snapshotPositions(c.all.servers[0], begin), snapshotPositions(c.all.servers[1], begin))
	isReceived := func(position string) bool { return slices.Contains(offered, position) }
	if err == nil && !slices.ContainsFunc(snapshotPositions(paused, begin), isReceived) {
		return errors.New("the node has caught up without the leader's snapshot")
	}
	return err
}

// awaitLastNode waits until the last node serves a linearizable read.
func (c *fullCluster) awaitLastNode(ctx context.Context) error {
	return awaitFor(ctx, restartTimeout, c.all.servers, func(ctx context.Context) error {
		_, err := (&target{urls: c.all.urls[2:]}).keyCount(ctx)
		return err
	})
}

func printFull(w io.Writer, all []fullRow) {
	fmt.Fprintln(w, "| operation | seconds | peak RSS MiB | changed views | failed | p99 ms |")
	fmt.Fprintln(w, "| --- | ---: | ---: | ---: | ---: | ---: |")
	for _, r := range all {
		fmt.Fprintf(w, "| %s | %.0f | %d | %d | %d | %.0f |\n", r.Operation, r.Seconds, r.Peak>>20, r.Views, r.Errors, r.P99)
	}
}
