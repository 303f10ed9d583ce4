//go:build integration

package redis_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
)

const (
	subscriberConn = 2 // connections 0 and 1 send data commands
	sessionPrefix  = "sess:"
	callScript     = "return redis.pcall(unpack(ARGV))"
)

// sequenceStep is the unit of shrinking: its replies are deterministic whichever steps precede it.
type sequenceStep struct {
	conn     int
	commands [][]string
}

type sequence []sequenceStep

func (s sequence) String() string {
	var b strings.Builder
	for _, step := range s {
		fmt.Fprintf(&b, "connection %d: %q\n", step.conn, step.commands)
	}
	return b.String()
}

// shrink removes ever shorter runs of steps, until the sequence needs each step to fail.
func (s sequence) shrink(fails func(sequence) bool) sequence {
	before := len(s)
	for size := (len(s) + 1) / 2; size > 0; size /= 2 {
		for i := len(s) - size; i >= 0; i -= size {
			if shorter := slices.Concat(s[:i], s[i+size:]); fails(shorter) {
				s = shorter
			}
		}
	}
	if len(s) < before {
		return s.shrink(fails)
	}
	return s
}

type sequenceGenerator struct {
	keyspacetest.Generator
	commands []*keyspace.Command
	ttls     int // relative expiries so far
}

func (g *sequenceGenerator) sequence() (s sequence) {
	for _, command := range g.Populate(g.IntN(50) == 0) {
		g.spreadExpiries(command)
		s = append(s, sequenceStep{0, [][]string{command}})
	}
	s = append(s, sequenceStep{0, g.expandAll(
		"CONFIG SET notify-keyspace-events " + g.Expand("KEA | EA | KA | EAn | Eg$ | Klshzt | A")[0])})
	conn := 0
	for range 30 {
		if g.IntN(6) == 0 {
			conn = 1 - conn
		}
		s = append(s, g.step(conn))
	}
	return s
}

func (g *sequenceGenerator) step(conn int) sequenceStep {
	var commands [][]string
	switch n := g.IntN(40); {
	case n == 0:
		conn = subscriberConn
		commands = g.expandAll("SUBSCRIBE channel+ | UNSUBSCRIBE channel+ | PSUBSCRIBE news* | PUNSUBSCRIBE news*")
	case n == 1:
		commands = g.expandAll("SELECT db | SELECT 0 | UNWATCH | EXEC | DISCARD")
	case n == 2:
		commands = g.expandAll("RPUSH @l1 member", "BLPOP list @l1 0 | BLMOVE @l1 list side side 0")
	case n == 3:
		commands = g.expandAll("DEL @t2", "XADD @t2 laterid field", "XREAD BLOCK 0 STREAMS @t1 @t2 readid 0")
	case n < 7:
		commands = g.expandAll("WATCH key+")
	case n < 12:
		commands = g.expandAll("MULTI")
		for range g.IntN(5) {
			commands = append(commands, g.dataCommand(true)...)
			if g.IntN(20) == 0 {
				commands = append(commands, g.Expand("SELECT db | UNWATCH | MULTI | WATCH key"))
			}
		}
		commands = append(commands, g.Expand("EXEC | EXEC | EXEC | EXEC | EXEC | DISCARD"))
	default:
		commands = g.dataCommand(false)
	}
	return sequenceStep{conn, commands}
}

func (g *sequenceGenerator) expandAll(syntaxes ...string) (commands [][]string) {
	for _, syntax := range syntaxes {
		commands = append(commands, g.Expand(syntax))
	}
	return commands
}

// dataCommand returns a random command, with the commands around it that keep the state deterministic.
func (g *sequenceGenerator) dataCommand(inMulti bool) [][]string {
	c := g.commands[g.IntN(len(g.commands))]
	words := g.Command(c.Name)
	g.stretchTTLs(words)
	g.spreadExpiries(words)
	var before, after [][]string
	switch {
	case c.Name == "delifeq": // only the cases in which it equals DELEX; see forRedis
		return g.expandAll("SET @a1 member", "delifeq @a1 member")
	case len(words) == 1:
	case c.Name == "lset" && len(words) > 2: // see findings/redis-lset-index.sh
		words[2] = words[2][:min(len(words[2]), 9)]
	case c.Name == "xadd" && slices.Contains(words, "*"): // after an ID in the future, "*" does not depend on the clock
		before = [][]string{{"xadd", words[1], "9000000000000-*", "a", "b"}}
	case c.Name == "xsetid", c.Name == "bitfield" && slices.Contains(words, "FAIL"): // Redis does not tell WATCH
		after = [][]string{{"rename", words[1], g.Prefix + "aside"}, {"rename", g.Prefix + "aside", words[1]}}
	case c.Name == "spop":
		after = [][]string{{"scard", words[1]}, {"del", words[1]}}
	case (c.Name[0] == 'z' && strings.Contains(c.Name, "lex")) || slices.Contains(words, "BYLEX"):
		for _, i := range c.KeyIndexes(words[1:]) { // lexical ranges are specified for equal scores only
			before = append(before, []string{"zunionstore", words[i+1], "1", words[i+1], "AGGREGATE", "COUNT"})
		}
	}
	if strings.HasSuffix(c.Name, "scan") { // cursors and page boundaries are unspecified
		if cursor := 1 + c.Keys.First; cursor < len(words) {
			words[cursor] = "0"
		}
		words = append(words, "COUNT", "10000")
	}
	if g.IntN(12) == 0 || (c.Timeout != nil && !inMulti) { // nothing blocks in a script
		words = append([]string{"EVAL", callScript, "0"}, words...)
	}
	return slices.Concat(before, [][]string{words}, after)
}

// spreadExpiries moves the absolute expiries of session keys further apart than the touch window.
func (g *sequenceGenerator) spreadExpiries(words []string) {
	for i, word := range words {
		n, _ := keyspace.ParseInt(word)
		for _, base := range []int64{g.Future.Unix(), g.Future.UnixMilli()} {
			if g.Prefix == sessionPrefix && n > base && n < base+2000 {
				words[i] = strconv.FormatInt(base+(n-base)*1000, 10)
			}
		}
	}
}

// stretchTTLs makes relative expiries long and distinct, so that no reply depends on the speed of a server.
func (g *sequenceGenerator) stretchTTLs(words []string) {
	perSecond := map[string]int{"EX": 1, "expire": 1, "setex": 1, "PX": 1000, "pexpire": 1000, "psetex": 1000}
	for i := 2; i < len(words); i++ {
		unit := perSecond[words[i-1]]
		if i == 2 {
			unit = perSecond[words[0]]
		}
		if n, err := keyspace.ParseInt(words[i]); unit > 0 && err == nil && n > 0 {
			g.ttls++
			words[i] = strconv.Itoa(unit * (int(n%4)*100_000 + g.ttls*1000))
		}
	}
}
