//go:build integration

package redis_test

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

var (
	sequenceCount = flag.Uint64("sequences", 120, "random sequences to compare with Redis")
	firstSeed     = flag.Uint64("first-seed", 0, "seed of the first sequence")
)

// Seeds alternate between RESP2 and RESP3, and between plain and session keys. Of the differences that
// docs/protocols/redis.md lists for session keys, the sequences provoke only "names".
func TestCommands_MatchRedis(t *testing.T) {
	t.Parallel()
	d, commands := newDifferential(t), keyspace.Commands()
	for seed := *firstSeed; seed < *firstSeed+*sequenceCount; seed++ {
		g := sequenceGenerator{commands: commands, Generator: keyspacetest.Generator{
			Rand: rand.New(rand.NewPCG(seed, 0)), Prefix: []string{"", sessionPrefix}[seed/2%2], Future: d.future,
		}}
		d.protocol = fmt.Sprint(2 + seed%2)
		s := g.sequence()
		if difference := d.compare(s); difference != "" {
			s = s.shrink(func(s sequence) bool {
				found := d.compare(s)
				if found != "" {
					difference = found
				}
				return found != ""
			})
			t.Errorf("-first-seed %d, RESP%s:\n%v%s", seed, d.protocol, s, difference)
		}
	}
	for _, c := range commands {
		if !d.succeeded[c.Name] {
			t.Errorf("no successful %s was compared", c.Name)
		}
	}
}

type connections [subscriberConn + 1]*keyspacetest.Client

// differential sends the same commands to Hydrastore and Redis.
type differential struct {
	*fixture
	ours, redis connections
	protocol    string
	future      time.Time // absolute expiries are later, relative ones earlier
	succeeded   map[string]bool
}

func newDifferential(t *testing.T) *differential {
	address := redistest.StartReference(t)
	d := &differential{
		fixture: start(t), future: time.Now().AddDate(0, 1, 0).Truncate(time.Second), succeeded: map[string]bool{},
	}
	for i := range d.ours {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		d.ours[i], d.redis[i] = keyspacetest.NewClient(d.open().Conn), keyspacetest.NewClient(conn)
	}
	return d
}

// exchange sends a pipeline to both servers, and returns all replies and messages up to its end.
func (d *differential) exchange(conn int, commands ...[]string) (ours, redis []keyspace.Reply) {
	const marker = "end of pipeline"
	var replies [2][]keyspace.Reply
	clients := []*keyspacetest.Client{d.ours[conn], d.redis[conn]}
	commands = append(slices.Clip(commands), []string{"PING", marker})
	if err := errors.Join(clients[0].Send(commands...), clients[1].Send(forRedis(commands)...)); err != nil {
		d.t.Fatal(err)
	}
	for i, client := range clients {
		for {
			r, err := client.Receive()
			if err != nil {
				d.t.Fatalf("%s: %v after %q", []string{"Hydrastore", "Redis"}[i], err, commands)
			}
			if r.Str == marker || (len(r.Elems) == 2 && r.Elems[1].Str == marker) {
				break
			}
			replies[i] = append(replies[i], r)
		}
	}
	return replies[0], replies[1]
}

// forRedis translates DELIFEQ, which is a command of Valkey.
func forRedis(commands [][]string) [][]string {
	commands = slices.Clone(commands)
	for i, c := range commands {
		if c[0] == "delifeq" {
			commands[i] = []string{"delex", c[1], "IFEQ", c[2]}
		}
	}
	return commands
}

func splitCommands(text string) (commands [][]string) {
	for line := range strings.SplitSeq(text, ";") {
		commands = append(commands, strings.Fields(line))
	}
	return commands
}

func (d *differential) reset() {
	d.advance(time.Since(time.UnixMilli(d.node.Log.NowMS())))
	hello := "HELLO " + d.protocol
	d.exchange(0, splitCommands(hello+"; UNWATCH; SELECT 0; FLUSHALL; CONFIG SET notify-keyspace-events A")...)
	d.exchange(1, splitCommands(hello+"; UNWATCH; SELECT 0")...)
	d.exchange(subscriberConn, splitCommands("UNSUBSCRIBE; PUNSUBSCRIBE;"+hello+"; PSUBSCRIBE __key*; SUBSCRIBE news")...)
}

// compare runs a sequence on empty servers and describes the first difference in replies, messages or final state.
func (d *differential) compare(s sequence) string {
	d.reset()
	s = append(slices.Clip(s), sequenceStep{conn: subscriberConn})
	for len(s) > 0 {
		var pipeline [][]string
		conn := s[0].conn
		for ; len(s) > 0 && s[0].conn == conn; s = s[1:] {
			pipeline = append(pipeline, s[0].commands...)
		}
		if difference := d.comparePipeline(conn, pipeline); difference != "" {
			return difference
		}
	}
	return d.comparePipeline(0, d.stateReads())
}

// stateReads returns commands that read all that Redis holds.
func (d *differential) stateReads() (commands [][]string) {
	const script = `
		local reads = {string = {'get'}, hash = {'hgetall'}, list = {'lrange', '0', '-1'}, set = {'smembers'},
			zset = {'zrange', '0', '-1', 'WITHSCORES'}, stream = {'xrange', '-', '+'}}
		local all = {}
		for db = 0, 2 do
			redis.call('select', db)
			table.insert(all, {'SELECT', tostring(db)})
			table.insert(all, {'dbsize'})
			for _, key in ipairs(redis.call('keys', '*')) do
				local read = reads[redis.call('type', key).ok]
				table.insert(all, {read[1], key, unpack(read, 2)})
				table.insert(all, {'pexpiretime', key})
				table.insert(all, {'xinfo', 'stream', key})
			end
		end
		return all`
	replies, err := d.redis[0].Do([]string{"EVAL", script, "0"})
	if err != nil || len(replies[0].Elems) == 0 {
		d.t.Fatal(replies, err)
	}
	for _, command := range replies[0].Elems {
		var words []string
		for _, word := range command.Elems {
			words = append(words, word.Str)
		}
		commands = append(commands, words)
	}
	return commands
}

func (d *differential) comparePipeline(conn int, commands [][]string) string {
	ours, redis := d.exchange(conn, commands...)
	if conn == subscriberConn || len(ours) != len(redis) {
		return d.compareReply([]string{"messages"}, keyspace.Array(ours...), keyspace.Array(redis...))
	}
	return d.compareReplies(commands, ours, redis)
}

func (d *differential) compareReplies(commands [][]string, ours, redis []keyspace.Reply) (difference string) {
	var queued [][]string
	for i := 0; i < len(commands) && difference == ""; i++ {
		name, got, want := commands[i][0], ours[i], redis[i]
		if name == "EXEC" && len(want.Elems) > 0 && got.Kind == want.Kind && len(got.Elems) == len(want.Elems) {
			difference = d.compareReplies(queued, got.Elems, want.Elems)
		} else {
			difference = d.compareReply(commands[i], got, want)
		}
		if want.Str == "QUEUED" {
			queued = append(queued, commands[i])
		} else if name == "EXEC" || name == "DISCARD" {
			queued = nil
		}
	}
	return difference
}

func (d *differential) compareReply(command []string, got, want keyspace.Reply) string {
	name := command[0]
	if name == "EVAL" {
		name = command[3]
	}
	if want.Kind != keyspace.KindError && want.Str != "QUEUED" {
		d.succeeded[name] = true
		normalize(name, command, &got)
		normalize(name, command, &want)
	}
	if got.Int > 0 && want.Int > 0 && max(got.Int-want.Int, want.Int-got.Int) <= d.tolerance(name, want.Int) {
		got.Int = want.Int
	}
	if reflect.DeepEqual(got, want) {
		return ""
	}
	return fmt.Sprintf("%q\nHydrastore: %s (kind %d)\nRedis:      %s (kind %d)",
		command, keyspacetest.Format(got), got.Kind, keyspacetest.Format(want), want.Kind)
}

// tolerance allows for the servers' different clocks. Absolute expiries must be exact.
func (d *differential) tolerance(name string, want int64) int64 {
	switch {
	case name == "ttl", name == "expiretime" && want < d.future.Unix():
		return int64(waitLimit.Seconds())
	case name == "pttl", name == "pexpiretime" && want < d.future.UnixMilli():
		return waitLimit.Milliseconds()
	}
	return 0
}

// normalize removes what Redis leaves unspecified.
func normalize(name string, command []string, r *keyspace.Reply) {
	if strings.HasSuffix(name, "scan") && len(r.Elems) == 2 {
		r = &r.Elems[1]
	}
	if strings.HasPrefix(name, "z") || strings.HasPrefix(name, "bz") {
		mapStrings(r, shortestScore)
	}
	switch name {
	case "time", "randomkey", "spop", "srandmember", "hrandfield", "zrandmember":
		mapStrings(r, func(string) string { return "" })
	case "memory":
		r.Int = min(r.Int, 1)
	case "xinfo":
		r.Elems = withoutStreamInternals(r.Elems)
	case "keys", "scan", "smembers", "sscan", "sdiff", "sinter", "sunion", "hkeys", "hvals":
		sortGroups(r.Elems, 1)
	case "hgetall", "hscan", "zscan", "pubsub":
		if slices.Contains(command, "NOVALUES") || slices.Contains(command, "CHANNELS") {
			sortGroups(r.Elems, 1)
		} else {
			sortGroups(r.Elems, 2)
		}
	}
}

// withoutStreamInternals removes the fields of XINFO STREAM that describe Redis's tree and its idempotent producers.
func withoutStreamInternals(info []keyspace.Reply) (kept []keyspace.Reply) {
	for field := range slices.Chunk(info, 2) {
		prefix, _, _ := strings.Cut(field[0].Str, "-")
		if !slices.Contains([]string{"radix", "idmp", "pids", "iids"}, prefix) {
			kept = append(kept, field...)
		}
	}
	return kept
}

// shortestScore respells a long score: Redis uses Grisu2, which sometimes picks other digits for the same float64.
// Only in large sets does it keep the sign of zero, and pad the exponent in ZSCAN.
func shortestScore(s string) string {
	if s == "-0" {
		return "0"
	}
	if len(s) > 15 || strings.Contains(s, "e-0") {
		if f, err := strconv.ParseFloat(s, 64); err == nil {
			return keyspace.FormatFloat(f)
		}
	}
	return s
}

func mapStrings(r *keyspace.Reply, f func(string) string) {
	r.Str = f(r.Str)
	for i := range r.Elems {
		mapStrings(&r.Elems[i], f)
	}
}

func sortGroups(elems []keyspace.Reply, size int) {
	copy(elems, slices.Concat(slices.SortedFunc(slices.Chunk(elems, size), func(a, b []keyspace.Reply) int {
		return strings.Compare(a[0].Str, b[0].Str)
	})...))
}
