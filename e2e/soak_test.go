//go:build integration

package e2e_test

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	soakSite = "site.example"
	// soakTTL is the longest lifetime of a session or key, which keeps the working set steady.
	soakTTL = time.Minute
	// soakCheckedAge is the age up to which a session must be valid. The rest of soakTTL is a margin.
	soakCheckedAge = 45 * time.Second
	// soakStepInterval is the mean pause between two steps of a workload.
	soakStepInterval = 400 * time.Millisecond
	// soakSteadyDuration is the shortest run whose first third covers the warm-up: tombstones last ten minutes, and the
	// log reaches its final size after two snapshots.
	soakSteadyDuration = time.Hour
	// soakShortDuration is the shortest run with enough samples of a resource that needs no warm-up.
	soakShortDuration = 3 * time.Minute
)

// soak is a cluster under a steady load of every key type. Node 0 is never restarted, because that would hide a leak.
type soak struct {
	*cluster
	admin, service string
	application    *goredis.Options
	clients        []*goredis.Client // by node
	workloads      []*soakWorkload
	ledgers        []*soakLedger
}

// soakWorkload repeats one kind of request. A step may fail, because faults are part of the test.
type soakWorkload struct {
	name              string
	step              func(ctx context.Context, n int) error
	succeeded, failed atomic.Int64
	lastError         atomic.Value // string
}

// Three nodes serve every key type while faults recur. No acknowledged login or logout is undone, every workload
// resumes after every fault, and memory, disk and goroutines level off. HYDRASTORE_SOAK_SECONDS sets the duration; by
// default each fault occurs once.
func TestSoak_ResourcesLevelOff(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	duration := time.Duration(testutil.CountFromEnv(t, "HYDRASTORE_SOAK_SECONDS", 1, 1)) * time.Second
	s := newSoak(t)
	stop := s.startWorkloads()
	defer stop()

	faults, began := s.faults(), time.Now()
	interval := min(duration/24, 15*time.Second)
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	var samples []soakSample
	t.Log(soakHeader())
	for n := 0; (n < len(faults) || time.Since(began) < duration) && !t.Failed(); n++ {
		<-ticker.C
		faults[n%len(faults)](s.nodes[1+mathrand.IntN(2)])
		s.awaitReady()
		s.awaitProgress()
		samples = append(samples, s.sample(time.Since(began)))
		if n%max(1, int(duration/interval)/30) == 0 {
			t.Log(samples[n])
		}
	}
	stop()
	t.Logf("%d faults in %v", len(samples), time.Since(began).Round(time.Second))
	for _, w := range s.workloads {
		t.Logf("%-16s %6d steps succeeded, %5d failed", w.name, w.succeeded.Load(), w.failed.Load())
	}
	for _, l := range s.ledgers {
		l.verify()
	}
	if !t.Failed() {
		wantLevelOff(t, samples, duration)
	}
}

func newSoak(t *testing.T) *soak {
	t.Helper()
	s := &soak{cluster: &cluster{t: t, dir: shortDir(t), redis: true, changes: func(i int, settings fields) {
		withCookie(i, settings)
		settings["events"] = fields{"memory": "1MiB"} // full after a few minutes
	}}}
	s.bootstrap(3)
	s.admin = s.cluster.admin()
	s.service = s.cluster.service(s.admin)
	s.must(0, http.StatusOK, request{
		method: http.MethodPut, path: "/v1/policies/soak", key: s.admin, body: fields{
			"absolute_lifetime_s": soakTTL.Seconds(), "idle_timeout_s": soakTTL.Seconds(),
		},
	})
	s.must(0, http.StatusOK, request{
		method: http.MethodPatch, path: "/v1/users/app", key: s.admin,
		body: fields{"policies": []string{"default", "soak"}, "sites": []string{soakSite}},
	})
	s.application = s.addApplication("shop")
	for _, node := range s.nodes {
		options := *s.application
		options.Addr, options.MaxRetries, options.DialerRetries = node.redis, -1, 1
		client := goredis.NewClient(&options)
		t.Cleanup(func() { _ = client.Close() })
		s.clients = append(s.clients, client)
	}
	s.ledgers = []*soakLedger{s.restLedger(), s.siteLedger(), s.redisLedger()}
	for _, l := range s.ledgers {
		s.workloads = append(s.workloads, &soakWorkload{name: l.name, step: l.step})
	}
	s.workloads = append(s.workloads, s.keyWorkloads()...)
	return s
}

func (s *soak) startWorkloads() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var work sync.WaitGroup
	for _, w := range s.workloads {
		work.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				if err := w.step(ctx, n); err != nil {
					w.failed.Add(1)
					w.lastError.Store(err.Error())
				} else {
					w.succeeded.Add(1)
				}
				time.Sleep(soakStepInterval/2 + mathrand.N(soakStepInterval))
			}
		})
	}
	return func() { cancel(); work.Wait() }
}

// awaitProgress waits until every workload has completed two more steps, of which one has started after the call.
func (s *soak) awaitProgress() {
	goals := make([]int64, len(s.workloads))
	for i, w := range s.workloads {
		goals[i] = w.succeeded.Load() + 2
	}
	for i, w := range s.workloads {
		testutil.Eventually(s.t, "the workload "+w.name, func() error {
			if w.succeeded.Load() < goals[i] {
				return fmt.Errorf("its last error: %v", w.lastError.Load())
			}
			return nil
		})
	}
}

// faults returns the faults in their order. Each gets a node that may be restarted, and returns when it is over.
func (s *soak) faults() []func(restartable *server) {
	return []func(*server){
		func(node *server) { node.kill(); node.start() },
		func(*server) { s.pauseLeader() },
		func(node *server) { node.terminate(); node.start() },
		func(*server) {
			testutil.Eventually(s.t, "a leadership transfer", s.transferLeadership)
		},
		func(*server) { s.abandonConnections() },
	}
}

// transferLeadership logs in first, because an admin's changes need a recent login.
func (s *soak) transferLeadership() error {
	conn := newHTTPConn(s.nodes[0].api)
	defer conn.close()
	issued, err := conn.expect(http.StatusCreated, logIn(adminName, adminPassword))
	if err != nil {
		return err
	}
	_, err = conn.expect(http.StatusNoContent,
		request{method: http.MethodPost, path: "/v1/cluster/leader", key: issued.body.Key})
	_, logoutErr := conn.expect(http.StatusNoContent,
		request{method: http.MethodDelete, path: "/v1/session", key: issued.body.Key})
	return errors.Join(err, logoutErr)
}

// pauseLeader stops the leader's process until the other nodes have acknowledged a write.
func (s *soak) pauseLeader() {
	leader := s.leader(s.admin)
	paused, other := s.nodes[leader].cmd.Process, s.nodes[(leader+1)%len(s.nodes)]
	if err := testutil.Pause(paused); err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = paused.Signal(syscall.SIGCONT) }() // awaitReady reports a failure
	testutil.Eventually(s.t, "a login without the leader", func() error {
		return expectOnce(other.api, http.StatusCreated, trustedLogin(s.service, "ada", fields{"policy": "soak"}))
	})
}

// abandonConnections opens connections to every node and closes them in the middle of a request, a stream, a blocking
// command, a subscription or a transaction.
func (s *soak) abandonConnections() {
	auth := fmt.Sprintf("AUTH %s %s\r\n", s.application.Username, s.application.Password)
	for _, node := range s.nodes {
		for range 5 {
			for _, c := range []struct{ address, text string }{
				{node.api, "GET /readyz HTTP/1.1\r\nHost: soak\r\n\r\nPOST /v1/sessions HTTP/1.1\r\nHost: so"},
				{node.api, "GET /v1/events HTTP/1.1\r\nHost: soak\r\nAuthorization: Bearer " + s.admin + "\r\n\r\n"},
				{node.redis, auth + "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000\r\npartial"},
				{node.redis, auth + "BLPOP " + rand.Text() + " 0\r\n"},
				{node.redis, auth + "SUBSCRIBE " + rand.Text() + "\r\n"},
				{node.redis, auth + "WATCH " + rand.Text() + "\r\nMULTI\r\nINCR abandoned\r\n"},
			} {
				conn, err := net.DialTimeout("tcp", c.address, dialTimeout)
				if err != nil {
					s.t.Fatal(err)
				}
				defer conn.Close()
				if _, err = io.WriteString(conn, c.text); err != nil {
					s.t.Fatal(err)
				}
			}
		}
	}
	s.awaitProgress()
}

func (s *soak) anyClient() *goredis.Client { return s.clients[mathrand.IntN(len(s.clients))] }

// keyWorkloads returns a workload for each type of plain key. No name is used for long, so that anything that a node
// keeps per name would accumulate.
func (s *soak) keyWorkloads() []*soakWorkload {
	// transaction runs commands, in which KEY is a name that changes every 20 steps and N is the step's number.
	transaction := func(name string, commands ...string) *soakWorkload {
		commands = append(commands, fmt.Sprint("EXPIRE KEY ", soakTTL.Seconds()))
		return &soakWorkload{name: name, step: func(ctx context.Context, n int) error {
			values := map[string]any{"KEY": fmt.Sprintf("soak-%s:%d", name, n/20), "N": n}
			_, err := s.anyClient().TxPipelined(ctx, func(pipe goredis.Pipeliner) error {
				for _, line := range commands {
					var args []any
					for word := range strings.FieldsSeq(line) {
						args = append(args, cmp.Or[any](values[word], word))
					}
					pipe.Do(ctx, args...)
				}
				return nil
			})
			return err
		}}
	}
	return []*soakWorkload{
		transaction("counters", "INCR KEY", "GET KEY"),
		transaction("hashes", "HSET KEY N value", "HINCRBY KEY count 1", "HGETALL KEY"),
		transaction("lists", "RPUSH KEY N N", "LPOP KEY", "LRANGE KEY 0 -1"),
		transaction("sets", "SADD KEY N", "SMEMBERS KEY"),
		transaction("sorted-sets", "ZADD KEY N N", "ZREMRANGEBYRANK KEY 0 -10", "ZRANGE KEY 0 -1"),
		{name: "strings", step: func(ctx context.Context, n int) error {
			value := make([]byte, 100<<10) // most of the log's bytes, so that snapshots recur within minutes
			_, _ = rand.Read(value)
			return s.anyClient().Set(ctx, fmt.Sprint("soak-string:", n), value, 5*time.Second).Err()
		}},
		{name: "locks, scripts", step: s.lockAndRelease},
		{name: "pub/sub", step: s.publishAndReceive},
	}
}

func (s *soak) lockAndRelease(ctx context.Context, n int) error {
	const release = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0`
	name, began := fmt.Sprint("lock:", n), time.Now()
	var granted [2]bool
	for i := range granted {
		var err error
		if granted[i], err = s.anyClient().SetNX(ctx, name, i, soakTTL).Result(); err != nil {
			return err
		}
	}
	released, err := s.anyClient().Eval(ctx, release, []string{name}, 0).Int()
	if err == nil && time.Since(began) < soakCheckedAge && (granted != [2]bool{true, false} || released != 1) {
		s.t.Errorf("%s was granted %v and released %d times, want only to the first client and once", name, granted, released)
	}
	return err
}

func (s *soak) publishAndReceive(ctx context.Context, n int) error {
	channel := fmt.Sprint("channel:", n)
	subscription := s.anyClient().Subscribe(ctx, channel)
	defer subscription.Close()
	_, err := subscription.ReceiveTimeout(ctx, testutil.Timeout/4) // the confirmation
	if err == nil {
		err = s.anyClient().Publish(ctx, channel, "message").Err()
	}
	if err == nil {
		_, err = subscription.ReceiveTimeout(ctx, testutil.Timeout/4)
	}
	return err
}

// soakLedger logs one kind of session in and out, and checks the acknowledged outcomes at random nodes.
type soakLedger struct {
	t       *testing.T
	name    string
	login   func(node int, user string) (key string, err error)
	logout  func(node int, key string) error
	isValid func(node int, key string) (bool, error)

	sessions []*soakSession // oldest first
	checked  map[int32]int  // how many checks found the expected outcome, by state
}

// soakSession is an acknowledged login.
type soakSession struct {
	key   string
	began time.Time // before the login was sent
	state int32
}

// step logs a user in, checks a random session, and sometimes logs that one out. The other sessions expire.
func (l *soakLedger) step(_ context.Context, n int) error {
	for len(l.sessions) > 0 && time.Since(l.sessions[0].began) > soakCheckedAge-5*time.Second {
		if err := l.check(mathrand.IntN(3), l.sessions[0]); err != nil {
			return err
		}
		l.sessions = l.sessions[1:]
	}
	began := time.Now()
	key, err := l.login(mathrand.IntN(3), fmt.Sprint("user", n))
	if err != nil {
		return err
	}
	l.sessions = append(l.sessions, &soakSession{key: key, began: began, state: stateActive})
	s := l.sessions[mathrand.IntN(len(l.sessions))]
	if err := l.check(mathrand.IntN(3), s); err != nil || n%2 == 0 || s.state == stateLoggedOut {
		return err
	}
	s.state = stateUnknown
	if err = l.logout(mathrand.IntN(3), s.key); err == nil {
		s.state = stateLoggedOut
	}
	return err
}

// check fails the test if a node contradicts what was acknowledged. It returns an error if the node gave no response.
func (l *soakLedger) check(node int, s *soakSession) error {
	valid, err := l.isValid(node, s.key)
	switch age := time.Since(s.began); {
	case err != nil:
		return err
	case s.state == stateLoggedOut && valid:
		l.t.Errorf("%s: an acknowledged logout is undone at node %d", l.name, node)
	case s.state == stateActive && !valid && age < soakCheckedAge:
		l.t.Errorf("%s: a login that was acknowledged %v ago is lost at node %d", l.name, age, node)
	case s.state == stateLoggedOut || valid:
		l.checked[s.state]++
	}
	return nil
}

// verify checks the remaining sessions at every node, after the workload has stopped.
func (l *soakLedger) verify() {
	for _, s := range l.sessions {
		for node := range 3 {
			testutil.Eventually(l.t, "a response", func() error { return l.check(node, s) })
		}
	}
	logins, logouts := l.checked[stateActive], l.checked[stateLoggedOut]
	l.t.Logf("%-16s %6d checks of logins and %d of logouts held", l.name, logins, logouts)
	if logins*logouts == 0 {
		l.t.Errorf("%s: logins or logouts were never checked", l.name)
	}
}

// httpLedger returns a ledger of trusted logins with the fields more. validate builds the request that checks a key.
func (s *soak) httpLedger(name string, more fields, validate func(key string) request) *soakLedger {
	conns := s.conns()
	s.t.Cleanup(func() { closeAll(conns) })
	return &soakLedger{
		t: s.t, name: name, checked: map[int32]int{},
		login: func(node int, user string) (string, error) {
			a, err := conns[node].expect(http.StatusCreated, trustedLogin(s.service, user, more))
			return a.body.Key, err
		},
		logout: func(node int, key string) error {
			_, err := conns[node].expect(http.StatusNoContent, presentedBy(s.service, logOut(key)))
			return err
		},
		isValid: func(node int, key string) (bool, error) {
			a, err := conns[node].do(validate(key))
			valid := a.status == http.StatusOK || a.status == http.StatusNoContent
			if err == nil && !valid && a.status != http.StatusUnauthorized {
				err = fmt.Errorf("status %d: %s", a.status, a.text)
			}
			return valid, err
		},
	}
}

func (s *soak) restLedger() *soakLedger {
	return s.httpLedger("REST sessions", fields{"policy": "soak", "attributes": fields{"cart": 1}}, check)
}

func (s *soak) siteLedger() *soakLedger {
	return s.httpLedger("site sessions", fields{"policy": "soak", "site": soakSite}, func(key string) request {
		return request{method: http.MethodGet, path: "/v1/forward-auth", headers: map[string]string{
			"Host": soakSite, "X-Forwarded-Host": soakSite, "Cookie": "__Host-session=" + key,
		}}
	})
}

func (s *soak) redisLedger() *soakLedger {
	ctx := s.t.Context()
	return &soakLedger{
		t: s.t, name: "Redis sessions", checked: map[int32]int{},
		login: func(node int, user string) (string, error) {
			key := "sess:" + rand.Text() + "abcdef" // express-session's ids have 32 characters
			return key, s.clients[node].Set(ctx, key, `{"cookie":{},"passport":{"user":"`+user+`"}}`, soakTTL).Err()
		},
		logout: func(node int, key string) error { return s.clients[node].Del(ctx, key).Err() },
		isValid: func(node int, key string) (bool, error) {
			err := s.clients[node].Get(ctx, key).Err()
			if errors.Is(err, goredis.Nil) {
				return false, nil
			}
			return err == nil, err
		},
	}
}

// soakMeasure is a resource of one node that must level off: from the second to the last third of a run, it may grow by
// a tenth plus slack.
type soakMeasure struct {
	title, metric string
	node          int
	unit, slack   float64 // slack is in units
	peak          bool    // compare maxima, because the value follows the snapshot cycle; otherwise medians
	warmsUp       bool    // it grows for the first minutes, so a short run cannot check it
}

func soakMeasures() []soakMeasure {
	const mib = 1 << 20
	measures := []soakMeasure{
		{title: "goroutines", metric: "go_goroutines", unit: 1, slack: 20},
		{title: "open files", metric: "process_open_fds", unit: 1, slack: 20},
		{title: "heap MiB", metric: "go_memstats_heap_alloc_bytes", unit: mib, slack: 2, warmsUp: true},
		{title: "RSS MiB", metric: "process_resident_memory_bytes", unit: mib, slack: 16, peak: true, warmsUp: true},
		{title: "data MiB", metric: "hydrastore_memory_used_bytes", unit: mib, slack: 1, warmsUp: true},
	}
	for node := range 3 {
		measures = append(measures, soakMeasure{
			title: fmt.Sprintf("disk%d MiB", node), metric: "hydrastore_data_dir_bytes", node: node,
			unit: mib, slack: 32, peak: true, warmsUp: true, // BoltDB grows its file in steps of 16 MiB
		})
	}
	return measures
}

// soakSample holds the value of each of soakMeasures at one time.
type soakSample struct {
	at     time.Duration
	values []float64
}

func soakHeader() string {
	text := fmt.Sprintf("%8s", "time")
	for _, m := range soakMeasures() {
		text += fmt.Sprintf("%12s", m.title)
	}
	return text
}

func (s soakSample) String() string {
	text := fmt.Sprintf("%8v", s.at.Round(time.Second))
	for _, value := range s.values {
		text += fmt.Sprintf("%12.1f", value)
	}
	return text
}

func (s *soak) sample(at time.Duration) soakSample {
	s.collectGarbage(s.nodes[0])
	sample := soakSample{at: at}
	for _, m := range soakMeasures() {
		value := s.metric(m.node, m.metric)
		if value <= 0 {
			s.t.Errorf("node %d reports no %s", m.node, m.metric)
		}
		sample.values = append(sample.values, value/m.unit)
	}
	return sample
}

// collectGarbage makes a node run the garbage collector, so that its heap holds only live objects.
func (s *soak) collectGarbage(node *server) {
	conn, err := net.Dial("unix", filepath.Join(node.dir, "operator.sock"))
	if err != nil {
		s.t.Fatal(err)
	}
	defer conn.Close()
	socket := &httpConn{address: "operator", conn: conn, reader: bufio.NewReader(conn)}
	profile := request{method: http.MethodGet, path: "/debug/pprof/heap?gc=1"}
	if _, err := socket.expect(http.StatusOK, profile); err != nil {
		s.t.Fatal(err)
	}
}

// wantLevelOff compares the last third of the samples with the second. The first third is the warm-up.
func wantLevelOff(t *testing.T, samples []soakSample, duration time.Duration) {
	t.Helper()
	for i, m := range soakMeasures() {
		summarize := func(part []soakSample) float64 {
			var values []float64
			for _, s := range part {
				values = append(values, s.values[i])
			}
			slices.Sort(values)
			if m.peak {
				return values[len(values)-1]
			}
			return values[(len(values)-1)/2]
		}
		second, last := summarize(samples[len(samples)/3:2*len(samples)/3]), summarize(samples[2*len(samples)/3:])
		limit := 1.1*second + m.slack
		result := fmt.Sprintf("%-10s second third %6.1f, last third %6.1f, limit %6.1f", m.title, second, last, limit)
		minDuration := soakShortDuration
		if m.warmsUp {
			minDuration = soakSteadyDuration
		}
		switch {
		case duration < minDuration:
			t.Logf("%s: not checked in a run shorter than %v", result, minDuration)
		case last > limit:
			t.Errorf("%s: it does not level off", result)
		default:
			t.Log(result)
		}
	}
}
