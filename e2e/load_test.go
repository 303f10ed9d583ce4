package e2e_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// load is a set of clients that create, check, update and log out sessions in a closed loop until stopped. They
// validate every response against these invariants:
//
//   - A session that was acknowledged before a check began, and whose logout had not begun when it ended, is valid.
//   - A session whose logout was acknowledged before a check began is rejected.
//   - Every request succeeds, unless its node was down (see outages) or reports a stalled disk.
//
// A request that was lost with its node may have been applied, so the ledger records it as unknown.
type load struct {
	t       *testing.T
	service string   // key that creates sessions
	targets []string // addresses; client i uses target i modulo their number
	pause   time.Duration
	down    *outages
	clients []*loadClient
	pool    pool

	done     atomic.Int64 // requests that succeeded
	excused  atomic.Int64
	failures atomic.Int64

	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// loadOptions configure startLoad.
type loadOptions struct {
	service string
	targets []string
	clients int
	pause   time.Duration // between two requests of a client
	down    *outages      // nil = no failure is excused
}

const maxFailuresShown = 20

// hungDisk appears in the response of a node whose disk stalls for more than a second, which other programs can cause.
var hungDisk = []byte("the disk is not responding")

func startLoad(t *testing.T, o loadOptions) *load {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	l := &load{t: t, service: o.service, targets: o.targets, pause: o.pause, down: o.down, cancel: cancel}
	for i := range o.clients {
		c := &loadClient{
			load:   l,
			user:   "load" + strconv.Itoa(i),
			target: i % len(o.targets),
			random: rand.New(rand.NewPCG(uint64(i), 1)),
		}
		c.conn = newHTTPConn(o.targets[c.target])
		l.clients = append(l.clients, c)
		l.wg.Go(func() { c.run(ctx) })
	}
	t.Cleanup(l.stop)
	return l
}

// stop waits for the clients to finish their current requests.
func (l *load) stop() {
	l.cancel()
	l.wg.Wait()
}

// await waits until n more requests have succeeded.
func (l *load) await(n int64) {
	l.t.Helper()
	goal := l.done.Load() + n
	testutil.Eventually(l.t, fmt.Sprintf("%d more requests to succeed", n), func() error {
		if now := l.done.Load(); now < goal {
			return fmt.Errorf("%d are missing", goal-now)
		}
		return nil
	})
}

func (l *load) fail(format string, args ...any) {
	if l.failures.Add(1) <= maxFailuresShown {
		l.t.Errorf(format, args...)
	}
}

// report stops the load and logs its totals.
func (l *load) report() {
	l.t.Helper()
	l.stop()
	unknown := 0
	for _, c := range l.clients {
		unknown += c.unknownCreates
	}
	l.t.Logf(
		"load: %d requests succeeded at their only try, %d were lost with their node (%d creates among them), %d failed; "+
			"%d sessions",
		l.done.Load(),
		l.excused.Load(),
		unknown,
		l.failures.Load(),
		l.pool.size(),
	)
}

// loadClient is one client with its user. Only the entries of the pool are shared.
type loadClient struct {
	load   *load
	user   string
	target int
	conn   *httpConn
	random *rand.Rand

	generation     int64 // of the target, as of the last request
	own            []*entry
	acknowledged   int // creates
	unknownCreates int
	attributes     string // version of the first session's attributes; "" = must be read
	patched        int    // value of the last patch that was acknowledged
	patching       int    // value of the last patch that was sent
}

func (c *loadClient) run(ctx context.Context) {
	defer c.conn.close()
	for ctx.Err() == nil {
		if c.awaitTarget(ctx) != nil {
			return
		}
		c.step()
		select {
		case <-time.After(c.load.pause):
		case <-ctx.Done():
		}
	}
}

// awaitTarget blocks while the client's node is down. It returns ctx's error.
func (c *loadClient) awaitTarget(ctx context.Context) error {
	if err := c.load.down.waitUp(ctx, c.target); err != nil {
		return err
	}
	if now := c.load.down.generation(c.target); now != c.generation {
		c.conn.close() // the connection died with the node's last process
		c.generation = now
	}
	return nil
}

// step makes one request.
func (c *loadClient) step() {
	dice := c.random.IntN(100)
	switch {
	case len(c.own) == 0 || dice < 30:
		c.create(nil)
	case dice < 75:
		c.check(c.load.pool.any(c.random))
	case dice < 85 && c.attributes == "":
		c.readAttributes()
	case dice < 85:
		c.patch()
	default:
		c.end()
	}
}

// send sends the request. ok reports whether the status is one of want. A failure outside an outage fails the test.
func (c *loadClient) send(r request, want ...int) (a httpResponse, ok bool) {
	before := c.load.down.generation(c.target)
	a, err := c.conn.do(r)
	if err == nil {
		for _, status := range want {
			if a.status == status {
				c.load.done.Add(1)
				return a, true
			}
		}
		err = fmt.Errorf("%s %s at %s: status %d, want %v: %s", r.method, r.path, c.conn.address, a.status, want, a.text)
	}
	diskHangs := a.status == http.StatusServiceUnavailable && bytes.Contains(a.text, hungDisk)
	if c.load.down.excuses(c.target, before) || diskHangs {
		c.load.excused.Add(1)
		return a, false
	}
	c.load.fail("%s: %v", c.user, err)
	return a, false
}

// create logs the client's user in. more holds further fields of the request, and may be nil.
func (c *loadClient) create(more fields) {
	a, ok := c.send(trustedLogin(c.load.service, c.user, more), http.StatusCreated)
	if !ok {
		c.unknownCreates++
		return
	}
	c.acknowledged++
	e := &entry{key: a.body.Key, id: a.body.ID, user: c.user}
	c.own = append(c.own, e)
	c.load.pool.add(e)
}

func (c *loadClient) check(e *entry) {
	before := e.state.Load()
	a, ok := c.send(check(e.key), http.StatusOK, http.StatusUnauthorized)
	after := e.state.Load()
	switch {
	case !ok:
	case a.status == http.StatusOK && before == stateLoggedOut:
		c.load.fail("session %s was logged out and opens at %s", e.id, c.conn.address)
	case a.status == http.StatusOK && a.body.ID != e.id:
		c.load.fail("the key of session %s opens session %s", e.id, a.body.ID)
	case a.status == http.StatusUnauthorized && after == stateActive:
		c.load.fail("session %s of %s was acknowledged and is unknown at %s", e.id, e.user, c.conn.address)
	}
}

// end logs out one of the client's sessions. The first is kept, so that the user continues to exist.
func (c *loadClient) end() {
	if len(c.own) < 2 {
		return
	}
	c.logOut(c.own[1+c.random.IntN(len(c.own)-1)])
}

func (c *loadClient) logOut(e *entry) {
	if e.state.Load() != stateActive {
		return
	}
	e.state.Store(stateLoggingOut)
	if _, ok := c.send(logOut(e.key), http.StatusNoContent); ok {
		e.state.Store(stateLoggedOut)
	} else {
		e.state.Store(stateUnknown)
	}
}

func (c *loadClient) readAttributes() {
	r := peek(c.load.service)
	r.subject = c.own[0].key
	if a, ok := c.send(r, http.StatusOK); ok {
		c.attributes = a.header.Get("ETag")
	}
}

// patch increments a counter in the first session's attributes, conditional on its version. A patch that is applied
// twice, or lost after acknowledgement, makes the next one fail.
func (c *loadClient) patch() {
	c.patching++
	a, ok := c.send(patch(c.load.service, c.own[0].key, c.attributes, fields{"n": c.patching}), http.StatusOK)
	if !ok {
		c.attributes = "" // the outcome is unknown
		return
	}
	c.patched, c.attributes = c.patching, a.header.Get("ETag")
}
