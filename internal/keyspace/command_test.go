package keyspace_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestCommands_HaveGenerators(t *testing.T) {
	t.Parallel()
	for _, c := range keyspace.Commands() {
		if !keyspacetest.HasSyntax(c.Name) {
			t.Errorf("add %s to keyspacetest/grammar.go, so that it is fuzzed and compared with Redis", c.Name)
		}
	}
}

func TestLookup_IgnoresCaseWithoutAllocating(t *testing.T) {
	long := strings.Repeat("get", 100)
	allocations := testing.AllocsPerRun(100, func() {
		if keyspace.Lookup("hGetALL").Name != "hgetall" || keyspace.Lookup(long) != nil {
			t.Error("wrong command")
		}
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestCommand_KeyIndexes(t *testing.T) {
	t.Parallel()
	for line, want := range map[string][]int{
		"PING a": nil, "GET": nil, "SET k v": {0}, "MSET a 1 b 2": {0, 2}, "BLPOP a b 0": {0, 1},
		"ZUNIONSTORE d 2 a b WEIGHTS 1 2": {0, 2, 3}, "BLMPOP 0 1 a LEFT": {2}, "ZUNION 3 a": nil, "ZUNION -1 a": nil,
		"XREAD COUNT 1 STREAMS streams b 0 0": {3, 4}, "XREAD COUNT 1": nil, "MEMORY USAGE a": {1}, "MEMORY STATS": nil,
	} {
		words := strings.Fields(line)
		if got := keyspace.Lookup(words[0]).KeyIndexes(words[1:]); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}

func TestCommand_Unconditional(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]bool{
		"SET nx get": true, "SET k v EX 1": true, "SETEX k 1 v": true, "HSET k f v": true, "SET k v EX 1 nx": false,
		"SET k v XX": false, "SET k v GET": false, "SET k v IFNE a": false, "SETNX k v": false, "INCR k": false,
	} {
		words := strings.Fields(line)
		c := keyspace.Lookup(words[0])
		if got := c.Unconditional != nil && c.Unconditional(words[1:]); got != want {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}

func TestCommand_Timeout(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]time.Duration{
		"BLPOP a b 0": 0, "BZPOPMIN a 0.0001": time.Millisecond, "BLMPOP 1.5 1 a LEFT": 1500 * time.Millisecond,
		"BLMOVE a b LEFT LEFT 1e15": 100 * 365 * 24 * time.Hour, "XREAD BLOCK 20 STREAMS a $": 20 * time.Millisecond,
	} {
		words := strings.Fields(line)
		if got, err := keyspace.Lookup(words[0]).Timeout(words[1:]); got != want || err != nil {
			t.Errorf("%s: got %v, %v, want %v", line, got, err, want)
		}
		if reply := newStore().must(t, line); !reply.IsNull() {
			t.Errorf("%s: got %v, want null", line, reply)
		}
	}
}

// Transcripts cannot cover these replies: they need a clock that stands still, or Redis replies otherwise.
func TestCommands_RepliesWithoutReference(t *testing.T) {
	t.Parallel()
	s := newStore()
	for _, step := range [][2]string{
		{"TIME", `["1700000000" "123000"]`},
		{"SET k v PX 1499", "OK"}, {"TTL k", "1"}, {"PEXPIRE k 1500", "1"}, {"TTL k", "2"},
		{"EXPIRE k 7", "1"}, {"PTTL k", "7000"}, {"PEXPIRETIME k", "1700000007123"},
		{"PEXPIREAT k 9223372036854775807", "1"}, {"EXPIRETIME k", "9223372036854776"},
		{"SET k w IFDEQ 00", "-UNSUPPORTED SET IFDEQ is not supported by Hydrastore"},
		{"SET k w NX IFEQ v", "-ERR syntax error"},
		{"DELIFEQ k w", "0"}, {"DELIFEQ k v", "1"}, {"EXISTS k", "0"},
		{"XADD t * a b", `"1700000000123-0"`}, {"XADD t * a b", `"1700000000123-1"`},
		{"XINFO STREAM t FULL COUNT 1", `map["length" 2 "radix-tree-keys" 1 "radix-tree-nodes" 1 ` +
			`"last-generated-id" "1700000000123-1" "max-deleted-entry-id" "0-0" "entries-added" 2 ` +
			`"recorded-first-entry-id" "1700000000123-0" ` +
			`"entries" [["1700000000123-0" ["a" "b"]]] "groups" []]`},
		{"SET text value", "OK"}, {"MEMORY USAGE text SAMPLES 0", "36"},
	} {
		if got := keyspacetest.Format(s.run(strings.Fields(step[0])...)); got != step[1] {
			t.Errorf("%s: got %s, want %s", step[0], got, step[1])
		}
	}
}

func TestCommands_ChargeForUnboundedWork(t *testing.T) {
	t.Parallel()
	s := newStore()
	for i := range 1000 {
		for _, format := range []string{
			"HSET h %d v", "SADD s %d", "ZADD z 1 %d", "RPUSH l %d", "APPEND a %020d", "XADD t 1-%d a b",
		} {
			s.must(t, fmt.Sprintf(format, i))
		}
	}
	s.budget = 19_000
	for _, line := range []string{
		"APPEND a x", "SETRANGE x 20000 x", "SETBIT x 200000 1", "BITCOUNT a", "HGETALL h", "HSCAN h 0 COUNT 900 MATCH x",
		"HRANDFIELD h -2000", "SMEMBERS s", "SPOP s 900", "SUNIONSTORE x s", "SDIFF s s", "ZINTERCARD 2 z s",
		"ZRANGESTORE x z 0 -1", "ZREMRANGEBYRANK z 0 500", "LRANGE l 0 -1", "LPOP l 900",
		"LREM l 0 " + strings.Repeat("x", 64), "BITFIELD a SET u8 0 1", "BITFIELD x SET u8 200000 1",
		"XRANGE t - +", "XREAD STREAMS t 0", "XINFO STREAM t FULL COUNT 0", "XDEL t" + strings.Repeat(" 1-5", 50),
	} {
		if got := s.run(strings.Fields(line)...); got.Str != errBudget.Error() || s.writes > 0 {
			t.Errorf("%s: got %.60s and %d writes, want %v", line, keyspacetest.Format(got), s.writes, errBudget)
		}
	}
	s.budget = 30_000
	for _, line := range []string{
		"ZCOUNT z 1 1", "ZRANGEBYSCORE z 1 1 LIMIT 900 5", "LTRIM l 1 -1", "LTRIM l 0 600", "ZREMRANGEBYSCORE z 1 1",
		"XRANGE t 1-500 + COUNT 5", "XADD t MAXLEN 600 * a b", "XTRIM t MINID 1-990",
	} {
		s.must(t, line)
	}
}

// FuzzCommands runs generated commands, some with an argument from the fuzzer, and checks what the state machine
// relies on. A replica that restores the command's keys from a snapshot must behave identically.
func FuzzCommands(f *testing.F) {
	for seed := range uint64(testutil.Count(100, 400)) {
		f.Add(seed, "1")
	}
	commands := keyspace.Commands()
	f.Fuzz(func(t *testing.T, seed uint64, arg string) {
		s := newStore()
		g := keyspacetest.Generator{Rand: rand.New(rand.NewPCG(seed, 0)), Future: time.UnixMilli(s.now).Add(time.Hour)}
		for _, command := range g.Populate(seed%32 == 0) {
			s.run(command...)
		}
		for range 40 {
			command := g.Command(commands[g.IntN(len(commands))].Name)
			if i := g.IntN(16); 0 < i && i < len(command) {
				command[i] = arg
			}
			s.budget = []int{g.IntN(5000), 1 << 24, 1 << 24}[g.IntN(3)]
			checkReplicated(t, s, command, g.Uint64())
		}
	})
}

func checkReplicated(t *testing.T, s *mapStore, command []string, seed uint64) {
	var keys []string
	for _, i := range keyspace.Lookup(command[0]).KeyIndexes(command[1:]) {
		keys = append(keys, command[1+i])
	}
	replica := *s
	for db := range s.dbs {
		replica.dbs[db] = maps.Clone(s.dbs[db])
	}
	for _, key := range keys {
		if e, ok := s.dbs[0][key]; ok {
			replica.dbs[0][key] = keyspace.Entry{Value: restore(t, e.Value), ExpireAt: e.ExpireAt}
		}
	}
	s.random, replica.random = rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(seed, 0))
	reply := s.run(command...)
	checkEffects(t, command, keys, reply, s.effects)
	if got := replica.run(command...); !reflect.DeepEqual(got, reply) || !reflect.DeepEqual(replica.effects, s.effects) {
		t.Fatalf("%q: replica: %v %v, original: %v %v", command, got, replica.effects, reply, s.effects)
	}
	for _, key := range keys {
		if !sameValue(s.dbs[0][key].Value, replica.dbs[0][key].Value) {
			t.Fatalf("%q: key %q diverged", command, key)
		}
	}
}

func checkEffects(t *testing.T, command, keys []string, reply keyspace.Reply, e effects) {
	flags := keyspace.Lookup(command[0]).Flags
	if e.writes+len(e.events) > 0 && (reply.Kind == keyspace.KindError || flags&keyspace.Write == 0) {
		t.Fatalf("%q wrote, with flags %b and reply %v", command, flags, reply)
	}
	if e.draws > 0 && flags&keyspace.Random == 0 {
		t.Fatalf("%q lacks the flag Random", command)
	}
	if reply.Kind == keyspace.KindError && strings.ContainsAny(reply.Str, "\r\n") {
		t.Fatalf("%q: line break in the error %q", command, reply.Str)
	}
	for _, key := range e.accessed {
		if !slices.Contains(keys, key) {
			t.Fatalf("%q accessed %q, but declares %q", command, key, keys)
		}
	}
}

func TestCommands_AreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/protocols/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range keyspace.Commands() {
		if !strings.Contains(string(page), "`"+strings.ToUpper(c.Name)+"`") {
			t.Errorf("docs/protocols/redis.md lacks %s", c.Name)
		}
	}
}
