package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
)

// The schedule of one measurement of -logouts.
const (
	logoutCount       = 500
	logoutInterval    = 40 * time.Millisecond
	faultDelay        = 2 * time.Second // after the first logout
	partitionDuration = 10 * time.Second
)

// logoutSetup is a product and its configuration.
type logoutSetup struct {
	name       string
	hydrastore bool
	settings   []string // of Redis
	wait       bool     // a logout is acknowledged only after WAIT 1
}

func logoutSetups() []logoutSetup {
	// A max lag of 1 s is the strictest possible. With the default of 10 s, the partition would end first.
	minReplicas := []string{"--min-replicas-to-write", "1", "--min-replicas-max-lag", "1"}
	return []logoutSetup{
		{name: "Redis, default replication"},
		{name: "Redis, min-replicas-to-write", settings: minReplicas},
		{name: "Redis, also WAIT 1", settings: minReplicas, wait: true},
		{name: "Hydrastore", hydrastore: true},
	}
}

// logoutFault moves the master away from the first host.
type logoutFault struct {
	name     string
	sentinel int // index of the host whose Sentinel the client asks first
	inject   func(context.Context, *sentinelGroup) error
}

func logoutFaults() []logoutFault {
	partition := func(ctx context.Context, g *sentinelGroup) error {
		master, peers := g.hosts[0], g.hosts[1:]
		return errors.Join(
			master.setIsolated(ctx, peers, true), sleep(ctx, partitionDuration), master.setIsolated(ctx, peers, false))
	}
	return []logoutFault{
		{"partition, isolated Sentinel", 0, partition},
		{"partition, majority Sentinel", 1, partition},
		{"planned failover", 0, func(ctx context.Context, g *sentinelGroup) error { return g.failOver(ctx) }},
	}
}

// logoutRow is the result of one setup and fault.
type logoutRow struct {
	Setup        string `json:"servers"`
	Fault        string `json:"fault"`
	Acknowledged int    `json:"acknowledged"` // the other logouts returned an error
	Undone       int    `json:"undone"`       // acknowledged, but the session exists after the fault
}

// measureLogouts counts undone logouts. All setups undergo each fault at the same time, on new servers.
func (o options) measureLogouts(ctx context.Context, l *testbed, out, progress io.Writer) error {
	dir := os.Getenv(routerDirEnv)
	if dir == "" {
		fmt.Fprintln(progress, "building hydrastore") // here, because the router has no network
		if _, err := l.buildHydrastore(ctx, "hydrastore"); err != nil {
			return err
		}
		return l.rerunAsRouter(ctx)
	}
	l.dir = dir
	logging.Disable() // go-redis reports every failed connection
	var r report
	for _, fault := range logoutFaults() {
		fmt.Fprintln(progress, fault.name)
		setups := logoutSetups()
		rows, errs := make([]logoutRow, len(setups)), make([]error, len(setups))
		var running sync.WaitGroup
		for i, setup := range setups {
			running.Go(func() {
				if rows[i], errs[i] = setup.measure(ctx, l, fault, 3*(len(r.Logouts)+i)); errs[i] != nil {
					errs[i] = fmt.Errorf("%s: %w", setup.name, errs[i])
				}
			})
		}
		running.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
		r.Logouts = append(r.Logouts, rows...)
	}
	return r.print(out, o.json)
}

// measure starts the setup on three hosts, whose numbers begin at firstHost, and logs users out during the fault.
func (s logoutSetup) measure(ctx context.Context, l *testbed, f logoutFault, firstHost int) (r logoutRow, err error) {
	g := &sentinelGroup{hosts: make([]host, 3)}
	defer g.stop()
	for i := range g.hosts {
		if g.hosts[i], err = l.addHost(ctx, &g.target, firstHost+i); err != nil {
			return r, err
		}
	}
	if s.hydrastore {
		err = g.startHydrastore(ctx, l)
	} else {
		err = g.startRedis(ctx, s.settings)
	}
	if err != nil {
		return r, err
	}
	connect := func() *redis.Client { // it learns the other Sentinels from the first
		return redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: masterName, SentinelAddrs: []string{g.hosts[f.sentinel].ip + ":" + sentinelPort}, Password: g.password,
		})
	}
	sessions := logoutSessions{connect(), make([]bool, logoutCount)}
	defer sessions.client.Close()
	if err := errors.Join(await(ctx, g.servers, sessions.create), g.awaitMaster(ctx, false)); err != nil {
		return r, err
	}
	var loggingOut sync.WaitGroup
	loggingOut.Go(func() { sessions.logOut(ctx, logoutInterval, s.wait) })
	err = errors.Join(sleep(ctx, faultDelay), f.inject(ctx, g))
	loggingOut.Wait()
	if err := errors.Join(err, g.awaitMaster(ctx, true)); err != nil {
		return r, err
	}
	sessions.client = connect() // the first one may still use the former master
	defer sessions.client.Close()
	r, err = sessions.count(ctx)
	r.Setup, r.Fault = s.name, f.name
	return r, err
}

// logoutSessions is a set of sessions to log out, and one more that stays as a control.
type logoutSessions struct {
	client       *redis.Client
	acknowledged []bool // for each logout
}

func logoutSessionKey(i int) string { return fmt.Sprintf("sess:%032d", i) }

func (s logoutSessions) create(ctx context.Context) error {
	_, err := s.client.Pipelined(ctx, func(pipe redis.Pipeliner) error {
		for i := range len(s.acknowledged) + 1 {
			pipe.Set(ctx, logoutSessionKey(i), fmt.Sprintf(`{"cookie":{},"passport":{"user":"%d"}}`, i), time.Hour)
		}
		return nil
	})
	return err
}

// logOut starts a logout at each interval, whether or not the earlier ones have finished, and waits for all.
func (s logoutSessions) logOut(ctx context.Context, interval time.Duration, waitForReplica bool) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	var running sync.WaitGroup
	defer running.Wait()
	for i := 0; i < len(s.acknowledged) && ctx.Err() == nil; i++ {
		running.Go(func() {
			key := logoutSessionKey(i)
			if waitForReplica {
				s.acknowledged[i] = redisStore{s.client}.replicated(ctx, func(p redis.Pipeliner) { p.Del(ctx, key) }) == nil
			} else {
				s.acknowledged[i] = s.client.Del(ctx, key).Err() == nil
			}
		})
		<-ticker.C
	}
}

// count returns the acknowledged and undone logouts. It fails if the control session is gone, because a server that has
// lost all sessions would undo no logout.
func (s logoutSessions) count(ctx context.Context) (r logoutRow, err error) {
	for i := range len(s.acknowledged) + 1 {
		found, err := s.client.Exists(ctx, logoutSessionKey(i)).Result()
		switch isControl := i == len(s.acknowledged); {
		case err != nil:
			return r, err
		case isControl && found == 0:
			return r, errors.New("a session that was not logged out is lost")
		case !isControl && s.acknowledged[i]:
			r.Acknowledged++
			r.Undone += int(found)
		}
	}
	return r, nil
}

// printLogouts writes a Markdown table with a line for each setup and a column for each fault.
func printLogouts(w io.Writer, rows []logoutRow) {
	header := "| undone of acknowledged logouts |"
	for _, f := range logoutFaults() {
		header += " " + f.name + " |"
	}
	fmt.Fprintf(w, "%s\n| --- |%s\n", header, strings.Repeat(" ---: |", len(logoutFaults())))
	for _, s := range logoutSetups() {
		fmt.Fprintf(w, "| %s |", s.name)
		for _, r := range slices.DeleteFunc(slices.Clone(rows), func(r logoutRow) bool { return r.Setup != s.name }) {
			fmt.Fprintf(w, " %d of %d |", r.Undone, r.Acknowledged)
		}
		fmt.Fprintln(w)
	}
}
