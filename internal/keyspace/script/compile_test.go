package script_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/script"
)

func TestCompile_RejectsInvalidSource(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ source, want string }{
		{"#!lua", "ERR Invalid script shebang"},
		{"#!js\n", "ERR Unexpected engine in script shebang: #!js"},
		{"#!lua a=b\n", "ERR Unknown lua shebang option: a=b"},
		{"#!lua flags=allow-oom,x\n", "ERR Unexpected flag in script shebang: x"},
		{"\nreturn (", "ERR Error compiling script (new function): user_script:2: syntax error near '<eof>'"},
		{"return 1e", "malformed number"},
		{"break", "no loop to break"},
		{"::a::", "no goto"},
		{strings.Repeat(" ", 1<<20+1), "longer than"},
		{strings.Repeat("f() ", 7000), "tokens"},
		{strings.Repeat("f(function() end) ", 1001), "functions"},
		{strings.Repeat("repeat f(function() end) until x ", 501), "functions"},
		{"return " + strings.Repeat("not ", 201) + "1", "syntax levels"},
		{"return {" + list("'%d'", 2001) + "}", "constants"},
		{"return {" + list("%d", 2001) + "}", "constants"},
		{"return {" + list("g%d", 2001) + "}", "constants"},
		{"return {" + list("g:m%d()", 2000) + "}", "constants"},
		{strings.Repeat("return function("+list("v%d", 150)+") ", 7) + "return " + strings.Repeat("end ", 7), "in scope"},
		// The compiler would report the break, so it has not run.
		{"do break end local " + list("v%d", 61) + " return function() return " + list("v%d", 61) + " end", "upvalues"},
		{"local " + list("v%d", 61) + " return function() return " + list("function() v%d = 1 end", 61) + " end", "upvalues"},
	} {
		_, err := script.Compile(c.source)
		if e, ok := errors.AsType[keyspace.Error](err); !ok || !strings.Contains(string(e), c.want) {
			t.Errorf("%.40q: got %v, want %s", c.source, err, c.want)
		}
	}
}

// list formats the numbers below n, separated by commas.
func list(format string, n int) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(items, ", ")
}

func TestCompile_AcceptsSourceAtLimits(t *testing.T) {
	t.Parallel()
	declared, used := list("v%d", 61), list("v%d", 60)
	compile(t, "return {"+list("%d", 2000)+", 0}")
	compile(t, "local "+declared+" return function() f("+used+") f("+used+") end, function() return v60 end")
	compile(t, "local "+declared+" return function(v60) return "+declared+" end")
}

func TestScript_ReadOnlyFollowsShebang(t *testing.T) {
	t.Parallel()
	for source, want := range map[string]bool{
		"": false, "#!lua flags=\n": false, "#!lua flags=allow-stale,no-writes\r\n": true,
	} {
		if got := compile(t, source).ReadOnly(); got != want {
			t.Errorf("%q: got %v, want %v", source, got, want)
		}
	}
}

func TestScript_SizeEstimatesHeap(t *testing.T) { // not parallel: it measures the heap
	for _, source := range []string{"return 1", rateLimit, strings.Repeat("f(function() "+rateLimit+" end) ", 20)} {
		scripts := make([]*script.Script, 200)
		before := liveHeap()
		for i := range scripts {
			scripts[i] = compile(t, source)
		}
		measured := (liveHeap() - before) / len(scripts)
		if got := scripts[0].Size(); got < measured/2 || got > 2*measured {
			t.Errorf("%.20q: Size is %d, measured %d", source, got, measured)
		}
	}
}
