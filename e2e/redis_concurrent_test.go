//go:build integration

package e2e_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

var concurrentRounds = flag.Int("rounds", 600, "rounds of TestConcurrentClients_MatchRedis")

// The commands of the clients. K is a key, and V a value for it. The two TTLs are further apart than the touch window
// and the duration of the test, and no command ends a session that has a user or that the profile cannot read. So no
// documented difference from Redis can arise.
var (
	keepingCommands = []string{
		"GET K", "GET K", "SET K V EX 3600", "SET K V EX 3600", "SETEX K 900 V", "SET K V", "SET K V KEEPTTL",
		"SET K V NX EX 3600", "SET K V XX GET EX 3600", "GETEX K EX 3600", "EXPIRE K 3600", "EXPIRE K 3600",
		"EXPIRE K 900", "PERSIST K", "TTL K", "EXISTS K", "KEYS K",
		"EVAL return(redis.call('set',KEYS[1],ARGV[1],'get','keepttl')) 1 K V",
	}
	deletingCommands = []string{"DEL K", "GETDEL K", "EXPIRE K 0", "RENAME K K2", "COPY K2 K REPLACE", "MGET K K2"}
	hashCommands     = []string{
		"HSET K flash V", "HSET K flash V", "HGETALL K", "HINCRBY K views 1", "HSETNX K flash V", "EXPIRE K 3600",
		"EXPIRE K 900", "TTL K",
	}
)

// concurrentKey is a kind of key on which the clients compete.
type concurrentKey struct {
	name     string
	value    string // with %d for one of two variants
	commands []string
}

var concurrentKeys = []concurrentKey{
	{"sess:user-0123456789abcdef", `{"cookie":{},"passport":{"user":"ann"},"flash":%d}`, keepingCommands},
	{"sess:anonymous-0123456789", `{"cookie":{},"flash":%d}`, slices.Concat(keepingCommands, deletingCommands)},
	{"sess:hash-0123456789abcdef", "%d", hashCommands},
	{"plain", "%d", slices.Concat(keepingCommands, deletingCommands, []string{"INCR K", "APPEND K V"})},
}

func (k concurrentKey) randomCommand(r *rand.Rand) []string {
	words := strings.Fields(k.commands[r.IntN(len(k.commands))])
	for i, word := range words {
		switch word {
		case "K", "K2":
			words[i] = k.name + word[1:]
		case "V":
			words[i] = fmt.Sprintf(k.value, r.IntN(2))
		}
	}
	return words
}

// stateReads returns commands that read all that the clients can have changed.
func (k concurrentKey) stateReads() [][]string {
	read := "GET"
	if slices.Equal(k.commands, hashCommands) {
		read = "HGETALL"
	}
	return [][]string{{read, k.name}, {"TTL", k.name}, {read, k.name + "2"}, {"TTL", k.name + "2"}}
}

// observedCommand is a command with Hydrastore's reply, and the positions of its start and end among all events.
type observedCommand struct {
	words      []string
	reply      string
	start, end int64
}

// formatReply hides the seconds that have passed since a TTL was set, and the order of a hash's fields.
func formatReply(words []string, r keyspace.Reply) string {
	switch {
	case words[0] == "TTL" && r.Int > 900:
		return "about 3600"
	case words[0] == "TTL" && r.Int > 0:
		return "about 900"
	case words[0] == "HGETALL" && len(r.Elems) == 4 && r.Elems[0].Str > r.Elems[2].Str:
		r.Elems = slices.Concat(r.Elems[2:], r.Elems[:2])
	}
	return keyspacetest.Format(r)
}

// concurrentDifferential uses Redis as the sequential specification of a linearizability check.
type concurrentDifferential struct {
	t      *testing.T
	nodes  []*keyspacetest.Client
	redis  *keyspacetest.Client
	events atomic.Int64
}

func dialRESP(t *testing.T, address string) *keyspacetest.Client {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return keyspacetest.NewClient(conn)
}

func (d *concurrentDifferential) run(node int, words []string) observedCommand {
	c := observedCommand{words: words, start: d.events.Add(1)}
	replies, err := d.nodes[node].Do(words)
	if err != nil {
		d.t.Errorf("%q: %v", words, err)
		return c
	}
	c.reply, c.end = formatReply(words, replies[0]), d.events.Add(1)
	return c
}

// runConcurrently sends two commands to each node, from one client each.
func (d *concurrentDifferential) runConcurrently(k concurrentKey, r *rand.Rand) []observedCommand {
	round := make([]observedCommand, 2*len(d.nodes))
	var clients sync.WaitGroup
	for node := range d.nodes {
		first, second := k.randomCommand(r), k.randomCommand(r)
		clients.Go(func() {
			round[2*node] = d.run(node, first)
			round[2*node+1] = d.run(node, second)
		})
	}
	clients.Wait()
	return round
}

// runUndoing lets one node undo the write of another as soon as that is acknowledged. If the first node lags, its state
// makes the command look like one that changes nothing.
func (d *concurrentDifferential) runUndoing(k concurrentKey, r *rand.Rand) (round []observedCommand) {
	writes := k
	writes.commands = slices.DeleteFunc(slices.Clone(k.commands), func(c string) bool {
		return !slices.Contains([]string{"SET", "SETEX", "HSET", "EXPIRE"}, strings.Fields(c)[0])
	})
	for range 4 {
		node, write := r.IntN(len(d.nodes)), writes.randomCommand(r)
		round = append(round, d.run(node, write), d.run(node, k.stateReads()[0]))
		round = append(round, d.run((node+1+r.IntN(2))%len(d.nodes), writes.randomCommand(r)), d.run(node, write))
		round = append(round, d.run(node, k.stateReads()[0]), d.run(node, k.stateReads()[1]))
	}
	return round
}

// redisAgrees reports whether an empty Redis gives the same replies to the commands in this order.
func (d *concurrentDifferential) redisAgrees(order []observedCommand) bool {
	pipeline := [][]string{{"FLUSHALL"}}
	for _, c := range order {
		pipeline = append(pipeline, c.words)
	}
	replies, err := d.redis.Do(pipeline...)
	if err != nil {
		d.t.Fatal(err)
	}
	return slices.EqualFunc(order, replies[1:], func(c observedCommand, r keyspace.Reply) bool {
		return c.reply == formatReply(c.words, r)
	})
}

// linearize extends order by the commands of rest, so that Redis agrees and none comes before one that ended before it
// started. It returns nil if that is impossible.
func (d *concurrentDifferential) linearize(order, rest []observedCommand) []observedCommand {
	if len(rest) == 0 {
		return order
	}
	for i, next := range rest {
		if slices.ContainsFunc(rest, func(c observedCommand) bool { return c.end < next.start }) {
			continue
		}
		longer := append(slices.Clip(order), next)
		if !d.redisAgrees(longer) {
			continue
		}
		if found := d.linearize(longer, slices.Delete(slices.Clone(rest), i, i+1)); found != nil {
			return found
		}
	}
	return nil
}

// Clients at three nodes compete for plain keys and for the session keys of a pinned profile. After each round, some
// order of its commands must give the same replies and the same state in Redis.
func TestConcurrentClients_MatchRedis(t *testing.T) {
	t.Parallel()
	const roundsPerKey = 3
	c := (&cluster{t: t, dir: shortDir(t), redis: true}).bootstrap(3)
	options := c.addApplication("shop", "--framework", "express")
	d := &concurrentDifferential{t: t, redis: dialRESP(t, redistest.StartReference(t))}
	for i, node := range c.nodes {
		d.nodes = append(d.nodes, dialRESP(t, node.redis))
		if got := d.run(i, []string{"AUTH", options.Username, options.Password}); got.reply != "OK" {
			t.Fatalf("AUTH at node %d: %s", i, got.reply)
		}
	}
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	for n := 0; n < *concurrentRounds/roundsPerKey && !t.Failed(); n++ {
		k := concurrentKeys[n%len(concurrentKeys)]
		k.name += fmt.Sprintf("-%d-", n)
		var history []observedCommand
		for range roundsPerKey {
			run := []func(concurrentKey, *rand.Rand) []observedCommand{d.runConcurrently, d.runUndoing}[r.IntN(2)]
			round := run(k, r)
			for _, read := range k.stateReads() {
				round = append(round, d.run(r.IntN(len(d.nodes)), read))
			}
			longer := d.linearize(history, round)
			if longer == nil {
				t.Fatalf("after\n%s\nno order of these commands has these replies in Redis:\n%s",
					describeCommands(history), describeCommands(round))
			}
			history = longer
		}
	}
}

func describeCommands(commands []observedCommand) string {
	var text strings.Builder
	for _, c := range commands {
		fmt.Fprintf(&text, "[%d, %d] %s => %s\n", c.start, c.end, strings.Join(c.words, " "), c.reply)
	}
	return text.String()
}
