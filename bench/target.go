package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// target is a system under test: a group of servers and their usual client.
type target struct {
	name           string
	description    string // what the client sends for each workload
	servers        []*server
	stores         []load.Store
	urls           []string    // of the servers with the Redis protocol
	redisAddresses []string    // of Hydrastore's servers with that protocol
	apis           []string    // addresses of the servers with the REST API
	adminKey       session.Key // of Hydrastore
	replicas       int         // of a Redis master
	hasSites       bool        // false for a commit whose keys are valid at every protected site
	tls            *tls.Config // for clients; nil = plaintext
	cgroup         string      // see testbed
	restarting     *sync.Mutex // guards servers against peakResident
	// addUser creates an account with role user. It is nil if unsupported.
	addUser func(ctx context.Context, name, password string) error
	// addService creates an account with role service and logs it in. It is nil if unsupported.
	addService func(ctx context.Context, name string) (session.Key, error)
	// expireBulk expires all sessions of the policy "bulk" at once. It is nil if unsupported.
	expireBulk func(context.Context) error
	// grow adds sessions of the policy "bulk" faster than logins can. It is nil if unsupported.
	grow func(ctx context.Context, sessions int) error
	// sessionCount returns the number of stored sessions, including expired ones that await removal. It is nil if
	// unsupported.
	sessionCount func(context.Context) (int, error)
}

// cpu returns the total CPU time of all servers.
func (t *target) cpu() (time.Duration, error) {
	var all time.Duration
	for _, s := range t.servers {
		used, err := s.cpu()
		if err != nil {
			return 0, err
		}
		all += used
	}
	return all, nil
}

// usage is the total resource usage of a target's servers.
type usage struct {
	cpu       time.Duration
	written   int64 // bytes, by all processes, to the disk of the data directories
	allocated int64 // bytes, by the last node of Hydrastore, which is a follower; 0 for other products
}

func (t *target) usage(ctx context.Context) (u usage, err error) {
	if u.allocated, err = t.allocatedBytes(ctx); err != nil {
		return u, err
	}
	if u.written, err = deviceBytesWritten(os.TempDir()); err != nil {
		return u, err
	}
	u.cpu, err = t.cpu()
	return u, err
}

// allocatedBytes returns how much the last node of Hydrastore has ever allocated, or 0 for other products.
func (t *target) allocatedBytes(ctx context.Context) (int64, error) {
	if len(t.apis) == 0 {
		return 0, nil
	}
	return t.metric(ctx, len(t.apis)-1, "go_memstats_alloc_bytes_total")
}

// term returns the highest Raft term of Hydrastore's nodes, or 0 for other products. Each election raises it by one.
func (t *target) term(ctx context.Context) (highest int64, err error) {
	for nth := range t.apis {
		term, err := t.metric(ctx, nth, "hydrastore_raft_term")
		if err != nil {
			return 0, err
		}
		highest = max(highest, term)
	}
	return highest, nil
}

// metric returns the value of a metric without labels at the nth node of Hydrastore.
func (t *target) metric(ctx context.Context, nth int, name string) (int64, error) {
	conn, err := t.dialHTTP(ctx, nth)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	_, metrics, err := conn.get(ctx, view{path: "/metrics"})
	if err != nil {
		return 0, err
	}
	var value float64
	_, text, _ := strings.Cut(metrics, "\n"+name+" ")
	if _, err := fmt.Sscan(text, &value); err != nil {
		return 0, fmt.Errorf("read %s from /metrics: %w", name, err)
	}
	return int64(value), nil
}

// resident returns the median resident memory of the servers in bytes, because one may have done more work than the
// others.
//
// Comparisons must not subtract the memory of the empty server. For two minutes after its start, a Go server can hold
// 20 to 30 MiB of garbage, so the result would favour the target that is measured first.
func (t *target) resident() (int64, error) {
	all := make([]int64, len(t.servers))
	for i, s := range t.servers {
		var err error
		if all[i], err = s.resident(); err != nil {
			return 0, err
		}
	}
	return median(all), nil
}

// peakResident samples the servers until ctx is done, and returns the highest resident memory of any, in bytes.
func (t *target) peakResident(ctx context.Context) (peak int64, err error) {
	for sleep(ctx, 50*time.Millisecond) == nil {
		resident, err := t.highestResident()
		if err != nil {
			return 0, err
		}
		peak = max(peak, resident)
	}
	return peak, nil
}

func (t *target) highestResident() (highest int64, err error) {
	t.restarting.Lock()
	defer t.restarting.Unlock()
	for _, s := range t.servers {
		resident, err := s.resident()
		if err != nil {
			return 0, err
		}
		highest = max(highest, resident)
	}
	return highest, nil
}

// requireSessions returns an error if the target has fewer than n sessions.
func (t *target) requireSessions(ctx context.Context, n int) error {
	count, err := t.sessionCount(ctx)
	if err == nil && count < n {
		err = fmt.Errorf("%d of %d sessions exist", count, n)
	}
	return err
}

// stop stops all servers concurrently.
func (t *target) stop() {
	var wait sync.WaitGroup
	for _, s := range t.servers {
		wait.Go(s.stop)
	}
	wait.Wait()
}

// restartServer kills the nth server and starts it again with its data.
func (t *target) restartServer(ctx context.Context, nth int) error {
	t.restarting.Lock()
	defer t.restarting.Unlock()
	old := t.servers[nth]
	old.stop()
	restarted, err := startServer(ctx, old.command.Dir, old.command.Env, old.command.Path, old.command.Args[1:]...)
	if err != nil {
		return err
	}
	t.servers[nth] = restarted
	return restarted.confine(t.cgroup)
}

// ready waits until every store can create and check a session.
func (t *target) ready(ctx context.Context) error {
	for _, store := range t.stores {
		err := await(ctx, t.servers, func(ctx context.Context) error {
			key, err := store.Create(ctx, "first", session.DefaultPolicyName)
			if err != nil {
				return err
			}
			return store.Check(ctx, key, contract.Linearizable)
		})
		if err != nil {
			return fmt.Errorf("start %s: %w", t.name, err)
		}
	}
	return nil
}

// configuration returns the command line of one server of each kind, which contains all settings.
func (t *target) configuration(dir string) string {
	text := fmt.Sprintf("%s: %s\n", t.name, t.description)
	for i, s := range t.servers {
		if i == 0 || s.command.Path != t.servers[i-1].command.Path {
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

// testbed builds and runs the targets of one run.
type testbed struct {
	dir      string
	store    string   // storage.type of Hydrastore
	nodes    int      // size of a Hydrastore cluster
	settings []string // additional Hydrastore flags

	cgroup      string             // the directory in which each server gets a group with a memory limit; "" = none
	redisServer string             // the program; "" = redis-server in PATH
	rtt         time.Duration      // added between the servers of Hydrastore and of Redis
	distantRTT  time.Duration      // replaces rtt for the connections to Hydrastore's slowNode, unless it is 0
	linkMbps    int                // between them, to and from each server, in megabits per second; 0 = unlimited
	distantMbps int                // replaces linkMbps as distantRTT replaces rtt
	tls         *tls.Config        // for their clients; nil = plaintext
	cert        testutil.CertFiles // of the servers, if tls is set
}

// limitMemory gives each node of Hydrastore capacityMemory.
func (t *testbed) limitMemory() {
	t.settings = append([]string{fmt.Sprintf("--limits-memory=%dMiB", capacityMemory>>20)}, t.settings...)
}

// enableTLS issues the certificate that the servers of Hydrastore and Redis use.
func (t *testbed) enableTLS() (err error) {
	ca := testutil.NewCA()
	t.tls = &tls.Config{RootCAs: ca.Pool()}
	t.cert, err = ca.Issue(filepath.Join(t.dir, "tls"), "127.0.0.1", time.Now().AddDate(0, 0, 7))
	return err
}

// addresses returns n free addresses.
func (t *testbed) addresses(n int) ([]string, error) {
	all := make([]string, n)
	for i := range all {
		var err error
		if all[i], err = testutil.ReserveAddressUntilExit(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// start builds and starts the named target. A name with an @ is an earlier commit of Hydrastore.
func (t *testbed) start(ctx context.Context, name string) (*target, error) {
	launch := map[string]func(context.Context, *target) error{
		"etcd": t.etcd, "redis": t.redis, "redis-single": t.redisSingle, "redis-limited": t.redisLimited, "echo": t.echo,
	}[name]
	if launch == nil {
		launch = t.hydrastore
	}
	p := &target{name: name, tls: t.tls, cgroup: t.cgroup, restarting: new(sync.Mutex)}
	err := launch(ctx, p)
	for _, s := range p.servers {
		err = errors.Join(err, s.confine(t.cgroup))
	}
	if err == nil {
		err = p.ready(ctx)
	}
	if err != nil {
		p.stop()
		return nil, err
	}
	return p, nil
}
