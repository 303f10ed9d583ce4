package script_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/script"
)

type example struct {
	source, want string
	needsRedis8  bool
}

func examples(t testing.TB) []example {
	t.Helper()
	text, err := os.ReadFile("testdata/replies.txt")
	if err != nil {
		t.Fatal(err)
	}
	var all []example
	lines := strings.Split(string(text), "\n")
	for i, line := range lines {
		if marker, want, _ := strings.Cut(line, " "); marker == "=>" || marker == "8>" {
			source := lines[i-1]
			all = append(all, example{source, strings.ReplaceAll(want, "SHA", script.SHA1(source)), marker == "8>"})
		}
	}
	if len(all) == 0 {
		t.Fatal("no examples")
	}
	return all
}

// fakeCall answers as Redis does with the keys of TestExamples_MatchRedis.
func fakeCall(args []string) keyspace.Reply {
	member, score := keyspace.Bulk("m"), keyspace.Reply{Kind: keyspace.KindDouble, Str: "1.5"}
	return map[string]keyspace.Reply{
		"ping":     keyspace.Status("PONG"),
		"echo":     keyspace.Bulk(args[len(args)-1]),
		"incr":     keyspace.ErrorReply(keyspace.ErrWrongType),
		"hlen":     keyspace.Int(1),
		"hgetall":  keyspace.Map(keyspace.Bulk("f"), keyspace.Bulk("v")),
		"smembers": {Kind: keyspace.KindSet, Elems: []keyspace.Reply{member}},
		"zscore":   score,
		"zrange":   {Kind: keyspace.KindPairs, Elems: []keyspace.Reply{member, score}},
	}[args[0]]
}

func invocation() script.Invocation {
	return script.Invocation{
		Keys: []string{"key"}, Args: []string{"5", "b"}, RESP3: true, Call: fakeCall,
		Limits: script.Limits{Timeout: time.Minute},
	}
}

func compile(t *testing.T, source string) *script.Script {
	t.Helper()
	s, err := script.Compile(source)
	if err != nil {
		t.Fatalf("%s: %v", source, err)
	}
	return s
}

// evaluate returns the rendered reply or the text of the error.
func evaluate(t *testing.T, s *script.Script, in script.Invocation) string {
	reply, err := s.Run(t.Context(), in)
	if err != nil {
		return err.Error()
	}
	return render(reply)
}

// render writes a reply on one line, with the type prefixes of RESP3.
func render(r keyspace.Reply) string {
	prefix := map[keyspace.Kind]string{
		keyspace.KindNull: "_", keyspace.KindStatus: "+", keyspace.KindError: "-", keyspace.KindBulk: "$",
		keyspace.KindDouble: ",", keyspace.KindBigNumber: "(", keyspace.KindVerbatim: "=",
		keyspace.KindArray: "*", keyspace.KindSet: "~", keyspace.KindMap: "%",
	}[r.Kind]
	switch r.Kind {
	case keyspace.KindInt:
		return fmt.Sprint(":", r.Int)
	case keyspace.KindBool:
		return []string{"#f", "#t"}[r.Int]
	case keyspace.KindBulk, keyspace.KindVerbatim:
		return prefix + `"` + escape(r.Str) + `"`
	case keyspace.KindArray, keyspace.KindSet, keyspace.KindMap:
		var elems []string
		for _, e := range r.Elems {
			elems = append(elems, render(e))
		}
		return fmt.Sprint(prefix, elems)
	}
	return prefix + escape(r.Str)
}

func escape(s string) string {
	var out []byte
	for _, b := range []byte(s) {
		if b < ' ' || b > '~' {
			out = fmt.Appendf(out, `\x%02x`, b)
		} else {
			out = append(out, b)
		}
	}
	return string(out)
}

func TestRun_MatchesExamples(t *testing.T) {
	t.Parallel()
	for _, e := range examples(t) {
		if got := evaluate(t, compile(t, e.source), invocation()); got != e.want {
			t.Errorf("%s\n got %s\nwant %s", e.source, got, e.want)
		}
	}
}
