package node_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

var keyspaceFaults = flag.Int("keyspace.faults", testutil.Count(2, 4), "leader failures in TestKeyspace_Linearizable")

const (
	addScript    = "local n = (redis.call('get', KEYS[1]) or 0) + ARGV[1] redis.call('set', KEYS[1], n) return n"
	unlockScript = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"
)

// keyOperation acts on a key that holds a number: a counter, or the token of a lock. 0 stands for a missing key.
type keyOperation struct {
	key, kind string
	arg       int64
}

func (o keyOperation) run(ctx context.Context, k contract.Keyspace) (int64, error) {
	arg := strconv.FormatInt(o.arg, 10)
	words := map[string][]string{
		"get": {"get", o.key}, "incr": {"incrby", o.key, arg}, "add": {"eval", addScript, "1", o.key, arg},
		"lock": {"setnx", o.key, arg}, "unlock": {"eval", unlockScript, "1", o.key, arg},
	}[o.kind]
	r := k.Exec(ctx, []contract.Transaction{{Commands: []contract.Command{{Name: words[0], Args: words[1:]}}}})[0]
	switch {
	case r.Err != nil:
		return 0, r.Err
	case r.Replies[0].Str != "":
		return keyspace.ParseInt(r.Replies[0].Str)
	}
	return r.Replies[0].Int, nil
}

// keyModel takes nil as the output of an operation with an unknown outcome.
func keyModel() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return int64(0) },
		Step: func(state, input, output any) (bool, any) {
			value, in, reply := state.(int64), input.(keyOperation), int64(0)
			switch {
			case in.kind == "get":
				reply = value
			case in.kind == "incr" || in.kind == "add":
				value += in.arg
				reply = value
			case in.kind == "lock" && value == 0:
				value, reply = in.arg, 1
			case in.kind == "unlock" && value == in.arg:
				value, reply = 0, 1
			}
			return output == nil || output == reply, value
		},
	}
}

// keyHistory records the operations of concurrent clients.
type keyHistory struct {
	t     *testing.T
	began time.Time
	done  atomic.Int64

	mu    sync.Mutex
	conns []contract.Keyspace // by node
	byKey map[string][]porcupine.Operation
	tally map[string]int
}

func (h *keyHistory) client(ctx context.Context, id int) {
	for ctx.Err() == nil {
		// New keys now and then keep the histories short enough to check.
		generation := h.done.Load() / 200
		in := keyOperation{fmt.Sprint("n", generation), []string{"get", "incr", "add"}[rand.IntN(3)], 1 + rand.Int64N(1e6)}
		if rand.IntN(2) == 0 {
			in = keyOperation{fmt.Sprint("l", generation), []string{"get", "lock", "unlock"}[rand.IntN(3)], 1 + rand.Int64N(2)}
		}
		h.mu.Lock()
		conn := h.conns[id%3].Clone()
		h.mu.Unlock()
		op := porcupine.Operation{Input: in, Call: int64(time.Since(h.began)), Return: math.MaxInt64}
		n, err := in.run(h.t.Context(), conn)
		switch session.CodeOf(err) {
		case "":
			op.Output, op.Return = n, int64(time.Since(h.began))
			h.done.Add(1)
		case session.CodeOutcomeUnknown:
			in.kind = "unknown"
		case session.CodeNoQuorum, session.CodeUnavailable, session.CodeOverloaded: // definitely not applied
			time.Sleep(10 * time.Millisecond) // a client's backoff
			continue
		default:
			h.t.Errorf("%+v: %v", in, err)
			return
		}
		h.mu.Lock()
		h.byKey[in.key] = append(h.byKey[in.key], op)
		h.tally[in.kind]++
		h.mu.Unlock()
	}
}

func (h *keyHistory) awaitProgress() {
	target := h.done.Load() + 100
	testutil.Eventually(h.t, "progress", func() error {
		if left := target - h.done.Load(); left > 0 {
			return fmt.Errorf("%d operations to go", left)
		}
		return nil
	})
}

// application returns a function that connects to a node.
func (c *testCluster) application(t *testing.T) (connect func(node int) contract.Keyspace) {
	return c.namedApplication(t, "a")
}

func (c *testCluster) namedApplication(t *testing.T, name string) (connect func(node int) contract.Keyspace) {
	created, err := c.nodes[0].CreateApplication(t.Context(), contract.Call{Operator: true},
		session.Application{Name: name, UserField: "user"})
	if err != nil {
		t.Fatal(err)
	}
	return func(node int) (k contract.Keyspace) {
		testutil.Eventually(t, "a connection", func() (err error) {
			k, err = c.nodes[node].OpenKeyspace(t.Context(), with(created.Key), "")
			return err
		})
		return k
	}
}

func TestKeyspace_Linearizable(t *testing.T) {
	t.Parallel()
	startCluster(t, 3, nil).checkKeyspaceLinearizable(t)
}

// Leaders are partitioned, and every second one is also stopped without a handover and restarted.
func (c *testCluster) checkKeyspaceLinearizable(t *testing.T) {
	connect := c.application(t)
	h := &keyHistory{
		t: t, began: time.Now(), conns: []contract.Keyspace{connect(0), connect(1), connect(2)},
		byKey: map[string][]porcupine.Operation{}, tally: map[string]int{},
	}
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	for id := range 9 {
		clients.Go(func() { h.client(ctx, id) })
	}
	atOnce, expire := context.WithCancel(t.Context())
	expire()
	for fault := range *keyspaceFaults {
		h.awaitProgress()
		leader, kill := c.leader(), fault%2 == 1
		c.isolate(leader)
		if kill {
			c.stopWithin(atOnce, leader)
		}
		h.awaitProgress()
		c.heal()
		if kill {
			c.start(leader)
		}
		conn := connect(leader)
		h.mu.Lock()
		h.conns[leader] = conn
		h.mu.Unlock()
	}
	cancel()
	clients.Wait()
	t.Logf("%d operations completed: %v", h.done.Load(), h.tally)
	for _, key := range slices.Sorted(maps.Keys(h.byKey)) {
		if result := porcupine.CheckOperationsTimeout(keyModel(), h.byKey[key], time.Minute); result != porcupine.Ok {
			t.Errorf("the history of %s is %v: %v", key, result, h.byKey[key])
		}
	}
}

func TestKeyModel_RejectsLostUpdatesAndSharedLocks(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"add", "lock"} {
		op := porcupine.Operation{Input: keyOperation{kind: kind, arg: 1}, Output: int64(1), Return: 1}
		if porcupine.CheckOperations(keyModel(), []porcupine.Operation{op, op}) {
			t.Errorf("two operations %q with the reply 1 pass", kind)
		}
	}
}

// Commands and scripts at the leader keep changing the counter that scripts at the followers have read.
func TestScript_HotCounterDoesNotStarve(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	connect, leader := c.application(t), c.leader()
	var total, finished atomic.Int64
	var clients sync.WaitGroup
	client := func(node int, kind string, more func(done int) bool) {
		conn := connect(node % 3)
		clients.Go(func() {
			defer finished.Add(1)
			for done := 0; more(done); done++ {
				if _, err := (keyOperation{"n", kind, 1}).run(t.Context(), conn); err != nil {
					t.Errorf("%s at node %d: %v", kind, node%3, err)
					return
				}
				total.Add(1)
			}
		})
	}
	for i := range 16 {
		client(leader, []string{"incr", "add"}[i%2], func(int) bool { return finished.Load() < 2 })
	}
	for follower := range 2 {
		client(leader+1+follower, "add", func(done int) bool { return done < testutil.Count(10, 30) })
	}
	clients.Wait()
	if n, err := (keyOperation{key: "n", kind: "get"}).run(t.Context(), connect(0)); err != nil || n != total.Load() {
		t.Errorf("the counter is %d (%v), want %d", n, err, total.Load())
	}
}

// On the state of the lagging node, the writes look unchanged or anonymous.
func TestKeyspace_LaggingNodeDecidesNothing(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	connect, leader := c.application(t), c.leader()
	current, lagging := connect(leader), connect((leader+1)%3)
	do := func(k contract.Keyspace, line string) int64 { return execOnSession(t, k, line).Int }
	writes := []string{"hset KEY1 user ann", "expire KEY2 3600", "hset KEY3 cart 1"}
	for _, line := range []string{"hset KEY2 cart 1", writes[0], writes[1]} {
		do(lagging, line)
	}
	c.isolate((leader + 1) % 3)
	for _, line := range []string{"del KEY1", "expire KEY2 300", "hset KEY3 user bob"} {
		do(current, line)
	}
	var requests sync.WaitGroup
	for _, line := range writes {
		requests.Go(func() { do(lagging, line) })
	}
	do(current, "incr n") // a round trip, during which the requests start
	c.heal()
	requests.Wait()
	bob, err := c.nodes[leader].ListSessions(t.Context(), contract.Call{Operator: true}, session.Filter{User: "a/bob"},
		session.PageRequest{})
	if ann, ttl := do(current, "exists KEY1"), do(current, "ttl KEY2"); ann != 0 || ttl <= 300 || len(bob.Items) != 1 {
		t.Errorf("ann has %d sessions, bob %d (%v), and the TTL is %d; want 0, 1 and 3600", ann, len(bob.Items), err, ttl)
	}
}

// The lagging node has just read the session, and on its state the write only renews it.
func TestKeyspace_LaggingNodeLosesNoWriteAfterRead(t *testing.T) {
	t.Parallel()
	const save = `set KEY {"user":"ann","flash":0} ex 3600`
	for name, test := range map[string]struct{ missed, write, check, want string }{
		"value": {`set KEY {"user":"ann","flash":1} ex 3600`, save, "get KEY", `"flash":0`},
		"TTL":   {"expire KEY 30", "expire KEY 3600", "ttl KEY", `^3[56]\d\d$`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, 3, nil)
			connect, leader := c.application(t), c.leader()
			current, lagging := connect(leader), connect((leader+1)%3)
			execOnSession(t, lagging, save)
			execOnSession(t, lagging, "get KEY")
			c.isolate((leader + 1) % 3)
			execOnSession(t, current, test.missed)
			var request sync.WaitGroup
			request.Go(func() { execOnSession(t, lagging, test.write) })
			execOnSession(t, current, "incr n") // a round trip, during which the request starts
			c.heal()
			request.Wait()
			reply := execOnSession(t, current, test.check)
			if got := cmp.Or(reply.Str, fmt.Sprint(reply.Int)); !regexp.MustCompile(test.want).MatchString(got) {
				t.Errorf("%s = %s, want a match of %s", test.check, got, test.want)
			}
		})
	}
}

// execOnSession runs a command in which KEY stands for the name of a session key.
func execOnSession(t *testing.T, k contract.Keyspace, line string) keyspace.Reply {
	words := strings.Fields(strings.ReplaceAll(line, "KEY", "sess:0123456789abcdef"))
	tx := contract.Transaction{Commands: []contract.Command{{Name: words[0], Args: words[1:]}}}
	r := k.Clone().Exec(t.Context(), []contract.Transaction{tx})[0]
	if r.Err != nil {
		t.Errorf("%s: %v", line, r.Err)
		return keyspace.Reply{}
	}
	return r.Replies[0]
}

func TestOpenKeyspace_RevokedKeyReachesNoDataAtLaggingNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	leader := c.leader()
	lagging := (leader + 1) % 3
	created, err := c.nodes[lagging].CreateApplication(t.Context(), byOperator, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.nodes[lagging].OpenKeyspace(t.Context(), with(created.Key), ""); err != nil {
		t.Fatal(err)
	}
	c.isolate(lagging)
	revokeAll := session.UserSessionFilter{Permanent: true}
	if _, err := c.nodes[leader].RevokeUserSessions(t.Context(), byOperator, "shop", revokeAll); err != nil {
		t.Fatal(err)
	}
	var requests sync.WaitGroup
	for _, command := range []contract.Command{{Name: "get", Args: []string{"k"}}, {Name: "incr", Args: []string{"k"}}} {
		requests.Go(func() {
			k, err := c.nodes[lagging].OpenKeyspace(t.Context(), with(created.Key), "")
			if err == nil {
				err = k.Exec(t.Context(), []contract.Transaction{{Commands: []contract.Command{command}}})[0].Err
			}
			if session.CodeOf(err) != session.CodeUnauthenticated {
				t.Errorf("%s with a revoked key: %v, want unauthenticated", command.Name, err)
			}
		})
	}
	c.admin(leader) // a round trip, during which the requests start
	c.heal()
	requests.Wait()
}
