package redis_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/session"
)

func TestArguments_BeyondLimitAreRejectedAndReported(t *testing.T) {
	t.Parallel()
	h := start(t)
	c := h.open()
	keys := strings.Repeat(" 1", 20_000) // also valid as IDs and as a timeout
	for _, test := range []struct{ command, arguments, want string }{
		{"BLPOP", keys, "16384 arguments"},
		{"XREAD", " BLOCK 1 STREAMS" + keys, "16384 arguments"},
		{"COMMAND INFO", strings.Repeat(" x", 1025), "1024 arguments"},
		{"HELLO", " 2" + strings.Repeat(" SETNAME x", 512), "1024 arguments"},
		{"INFO", strings.Repeat(" x", 1025), "1024 arguments"},
		{"CONFIG GET", strings.Repeat(" x", 1000), "1,024 bytes"},
		{"CONFIG SET", " notify-keyspace-events " + strings.Repeat("g", 513), "512 bytes"},
	} {
		got := c.do(strings.Fields(test.command + test.arguments)...)
		if !strings.HasPrefix(got, "-TOOLARGE") || !strings.Contains(got, test.want) {
			t.Fatalf("%s: got %.100s, want TOOLARGE with %q", test.command, got, test.want)
		}
		h.awaitIncident(session.IncidentTooLarge, test.command)
	}
}

func TestArguments_WithinLimitAreAccepted(t *testing.T) {
	t.Parallel()
	c := start(t).open()
	for command, count := range map[string]int{"COMMAND INFO": 1024, "COMMAND GETKEYS DEL": 2000, "WATCH": 2000} {
		words := append(strings.Fields(command), slices.Repeat([]string{"x"}, count)...)
		if got := c.do(words...); strings.HasPrefix(got, "-") {
			t.Errorf("%s with %d arguments: got %s", command, count, got)
		}
	}
}
