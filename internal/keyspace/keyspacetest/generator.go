package keyspacetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Generator produces random commands on a few keys, so that the commands of a sequence interact.
type Generator struct {
	*rand.Rand
	Prefix string    // of all keys
	Future time.Time // absolute expiries lie within seconds after this time, or in 1970
}

var syntaxByName = func() map[string]string {
	byName := map[string]string{}
	for names, syntax := range commandSyntax {
		for name := range strings.FieldsSeq(names) {
			byName[name] = syntax
		}
	}
	return byName
}()

// HasSyntax reports whether [Generator.Command] knows the arguments of a command.
func HasSyntax(name string) bool {
	_, ok := syntaxByName[name]
	return ok
}

// Command returns the name followed by arguments. In about one of six commands they are corrupted.
func (g Generator) Command(name string) []string {
	args := g.Expand(syntaxByName[name])
	for g.IntN(6) == 0 {
		i := g.IntN(len(args) + 1)
		args = slices.Replace(args, i, min(i+g.IntN(2), len(args)), g.Expand("junk | junk | junk |")...)
	}
	return append([]string{name}, args...)
}

// Populate returns commands that create keys of all types. If large, most get about 512 elements or more.
func (g Generator) Populate(large bool) (commands [][]string) {
	for _, syntax := range []string{
		"MSET @a1 member @a2 value", "HSET @h1 field+ field+", "RPUSH @l1 member+ member+ member+", "RPUSH @l2 member+",
		"SADD @s1 member+ member+", "SADD @s2 member+ count+", "ZADD @z1 signed member 1 member 2 member scored+",
		"ZADD @z2 1 member 1 member 1 member 1 member", "XADD @t1 1-1 field+", "XADD @t1 1-2 field", "XADD @t1 2-0 field",
		"XADD @t1 3-5 field", "PEXPIREAT key <millis>", "PEXPIREAT key <millis>",
	} {
		commands = append(commands, g.Expand(syntax))
	}
	if !large {
		return commands
	}
	for _, syntax := range [][2]string{
		{"HSET @h1", "%d member"}, {"RPUSH @l1", "member | %d"}, {"SADD @s1", "%d"}, {"ZADD @z1", "signed %d"},
		{"ZADD @z2", "1 %d"},
	} {
		command := g.Expand(syntax[0])
		for i := range []int{40, 505, 510, 1200}[g.IntN(4)] + g.IntN(5) {
			command = append(command, g.Expand(fmt.Sprintf(syntax[1], i))...)
		}
		commands = append(commands, command)
	}
	for range 60 { // several nodes of a tree, but only one of Redis, so that both trim the same with "~"
		commands = append(commands, g.Expand("XADD @t1 5-* member member"))
	}
	return commands
}

// Expand returns random words for a syntax in the notation of grammar.go, such as "WATCH key+ | UNWATCH".
func (g Generator) Expand(syntax string) (words []string) {
	alternatives := strings.Split(syntax, "|")
	for word := range strings.FieldsSeq(alternatives[g.IntN(len(alternatives))]) {
		times := 1
		if stem, ok := strings.CutSuffix(word, "?"); ok {
			word, times = stem, g.IntN(2)
		} else if stem, ok := strings.CutSuffix(word, "+"); ok && stem != "" {
			word, times = stem, 1+g.IntN(3)
		}
		for range times {
			if rule, ok := rules[word]; ok {
				words = append(words, g.Expand(rule)...)
			} else {
				words = append(words, g.terminal(word))
			}
		}
	}
	return words
}

func (g Generator) terminal(word string) string {
	switch word {
	case "<empty>":
		return ""
	case "<float>":
		return fmt.Sprintf("%de%d", g.Int64()>>g.IntN(60), g.IntN(40)-25)
	case "<seconds>":
		return strconv.FormatInt(g.Future.Unix()+g.Int64N(3), 10)
	case "<millis>":
		return strconv.FormatInt(g.Future.Unix()*1000+250*g.Int64N(8), 10)
	case "<pattern>":
		const alphabet = `***??[[]^-\abh1`
		pattern := make([]byte, g.IntN(6))
		for i := range pattern {
			pattern[i] = alphabet[g.IntN(len(alphabet))]
		}
		return string(pattern)
	}
	if name, ok := strings.CutPrefix(word, "@"); ok {
		return g.Prefix + name
	}
	return word
}
