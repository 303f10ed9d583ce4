package e2e_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Entry states. They only advance.
const (
	stateActive     int32 = iota // acknowledged, and no logout has started
	stateLoggingOut              // a logout is in flight
	stateLoggedOut               // the logout was acknowledged
	stateUnknown                 // the logout was lost with a node; either outcome is valid
)

// entry is an acknowledged session.
type entry struct {
	key, id, user string
	state         atomic.Int32
}

// pool holds all entries of a load. It is safe for concurrent use.
type pool struct {
	mu      sync.Mutex
	entries []*entry
}

func (p *pool) add(e *entry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.entries = append(p.entries, e)
}

func (p *pool) any(random *rand.Rand) *entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.entries[random.IntN(len(p.entries))]
}

func (p *pool) all() []*entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.entries)
}

func (p *pool) size() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.entries)
}

// outages tracks when the test took nodes down. A nil *outages means never.
type outages struct {
	generations []atomic.Int64 // odd while the node is down
}

func newOutages(nodes int) *outages { return &outages{generations: make([]atomic.Int64, nodes)} }

func (o *outages) begin(node int) { o.generations[node].Add(1) }
func (o *outages) end(node int)   { o.generations[node].Add(1) }

func (o *outages) generation(node int) int64 {
	if o == nil {
		return 0
	}
	return o.generations[node].Load()
}

// excuses reports whether the node has been down at any time since generation before.
func (o *outages) excuses(node int, before int64) bool {
	return before%2 == 1 || o.generation(node) != before
}

// waitUp blocks while the node is down. It returns ctx's error.
func (o *outages) waitUp(ctx context.Context, node int) error {
	for o.generation(node)%2 == 1 {
		select {
		case <-time.After(5 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// verify checks every session on every node, and every user's session list, after the load has stopped.
func (l *load) verify(c *cluster, admin string) {
	l.t.Helper()
	l.stop()
	l.verifyEntries(c)
	for i, client := range l.clients {
		l.verifyUser(c.nodes[i%len(c.nodes)].api, admin, client)
	}
}

// verifyEntries checks every session on every node. The clients must be stopped, or waiting for their nodes.
func (l *load) verifyEntries(c *cluster) {
	work := make(chan *entry)
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			lines := c.conns()
			defer closeAll(lines)
			for e := range work {
				l.verifyEntry(lines, e)
			}
		})
	}
	for _, e := range l.pool.all() {
		work <- e
	}
	close(work)
	wg.Wait()
}

func (c *cluster) conns() []*httpConn {
	var all []*httpConn
	for _, s := range c.nodes {
		all = append(all, newHTTPConn(s.api))
	}
	return all
}

func closeAll(lines []*httpConn) {
	for _, l := range lines {
		l.close()
	}
}

func (l *load) verifyEntry(lines []*httpConn, e *entry) {
	first := 0
	for i, line := range lines {
		a, err := line.do(peek(e.key))
		if i == 0 {
			first = a.status
		}
		state := e.state.Load()
		switch {
		case err != nil:
			l.fail("look at session %s: %v", e.id, err)
		case state == stateActive && a.status != http.StatusOK:
			l.fail("acknowledged session %s of %s is lost at %s: %d %s", e.id, e.user, line.address, a.status, a.text)
		case state == stateActive && a.body.ID != e.id:
			l.fail("the key of session %s opens session %s at %s", e.id, a.body.ID, line.address)
		case state == stateLoggedOut && a.status != http.StatusUnauthorized:
			l.fail("the acknowledged logout of session %s is undone at %s: %d", e.id, line.address, a.status)
		case state == stateUnknown && a.status != first:
			l.fail("the nodes disagree on session %s: %d and %d", e.id, first, a.status)
		}
	}
}

// verifyUser checks that the client's list has all acknowledged sessions that were not logged out, none that were, and
// otherwise only creates with an unknown outcome. Session numbers count every applied create.
func (l *load) verifyUser(address, admin string, c *loadClient) {
	l.t.Helper()
	listed, err := listAll(address, admin, c.user)
	if err != nil {
		l.fail("list sessions of %s: %v", c.user, err)
		return
	}
	highest := uint64(0)
	for _, s := range listed {
		highest = max(highest, s.Number)
	}
	for _, e := range c.own {
		_, there := listed[e.id]
		if state := e.state.Load(); (state == stateActive && !there) || (state == stateLoggedOut && there) {
			l.fail("session %s of %s: in the list %v, against what was acknowledged", e.id, c.user, there)
		}
		delete(listed, e.id)
	}
	if len(listed) > c.unknownCreates {
		l.fail(
			"%s has %d unacknowledged sessions but only %d creates with an unknown outcome: applied twice",
			c.user,
			len(listed),
			c.unknownCreates,
		)
	}
	if limit := uint64(c.acknowledged + c.unknownCreates); highest > limit {
		l.fail("%s has a session with number %d, after %d creates: applied twice", c.user, highest, limit)
	}
	l.verifyPatches(address, c)
}

func (l *load) verifyPatches(address string, c *loadClient) {
	if len(c.own) == 0 {
		return
	}
	line := newHTTPConn(address)
	defer line.close()
	a, err := line.expect(http.StatusOK, peek(c.own[0].key))
	if err != nil {
		l.fail("read attributes of %s: %v", c.user, err)
		return
	}
	n, _ := a.body.Attributes["n"].(float64)
	if got := int(n); got < c.patched || got > c.patching {
		l.fail("%s counted to %d (acknowledged) or at most %d, but its attribute is %d", c.user, c.patched, c.patching, got)
	}
}

// listAll returns all of a user's sessions by ID.
func listAll(address, admin, user string) (map[string]body, error) {
	line := newHTTPConn(address)
	defer line.close()
	all := map[string]body{}
	for cursor := ""; ; {
		a, err := line.expect(http.StatusOK, sessionsOf(admin, user, cursor))
		if err != nil {
			return nil, err
		}
		for _, s := range a.body.Items {
			if _, twice := all[s.ID]; twice {
				return nil, fmt.Errorf("session %s is listed twice", s.ID)
			}
			all[s.ID] = s
		}
		if cursor = a.body.NextCursor; cursor == "" {
			return all, nil
		}
	}
}
