package redis_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/redis"
)

func logAllCommands(c *redis.Config) { c.SlowCommand = time.Nanosecond }

func TestSlowLog_HasTheCommandsOfItsApplication(t *testing.T) {
	t.Parallel()
	h := start(t, logAllCommands)
	w := h.open()
	w.play(`…["AUTH" "(redacted)"]…`, "SLOWLOG GET")
	w.play("+OK", "CLIENT SETNAME web")
	w.do("SET", "sess:a", strings.Repeat("x", 200))
	h.otherApplication().open().play("+OK", "SET private 1")
	entry := `^\[\[:3 :\d{10} :\d+ \["SET" "sess:a" "x{128}\.\.\. \(72 more bytes\)"\] "127.0.0.1:\d+" "web"\]\]$`
	if got := w.line("SLOWLOG GET 1"); !regexp.MustCompile(entry).MatchString(got) {
		t.Errorf("got %s", got)
	}
	w.play(`…["INCR" "n"]…`, "MULTI", "INCR n", "EXEC", "SLOWLOG GET 1")
	w.play("-ERR count should be greater than or equal to -1", "SLOWLOG GET -2")
	w.play(":1", "SLOWLOG RESET", "SLOWLOG LEN") // the reset itself, as in Redis
}

func TestSlowLog_OmitsFastCommandsAndWaiting(t *testing.T) {
	t.Parallel()
	start(t, func(c *redis.Config) { c.SlowCommand = time.Hour }).open().play(":0", "SET k 1", "SLOWLOG LEN")
	start(t, logAllCommands).open().play(":1", "SLOWLOG RESET", "BLPOP queue 0.001", "SLOWLOG LEN")
}

func TestSlowLog_IsBounded(t *testing.T) {
	t.Parallel()
	w := start(t, logAllCommands).open()
	for range 200 {
		w.line("GET k")
	}
	w.play(":128", "SLOWLOG LEN")
	for range 100 {
		w.line("EXISTS" + strings.Repeat(" "+strings.Repeat("k", 200), 40))
	}
	if got := w.line("SLOWLOG GET -1"); len(got) > 64<<10 || !strings.Contains(got, `"... (10 more arguments)"`) {
		t.Errorf("got %d bytes: %.300s", len(got), got)
	}
}

func TestInfo_CommandStatsCountTheOwnApplication(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	w.play("[:1]", "SET k x", "INCR k", "INCR", "MULTI", "INCR n", "EXEC")
	h.otherApplication().open().play(":1", "SET k x", "DEL k", "INCR k")
	got := w.line("INFO commandstats")
	counts := `cmdstat_incr:calls=2,usec=[1-9]\d*,usec_per_call=\d+\.\d\d,rejected_calls=1,failed_calls=1\r\n`
	if !regexp.MustCompile(counts).MatchString(got) || strings.Contains(got, "cmdstat_del") {
		t.Errorf("got %s", got)
	}
	if strings.Contains(w.line("INFO"), "cmdstat") || !strings.Contains(w.line("INFO all"), "cmdstat_set:calls=1,") {
		t.Error("want the section in INFO all, and not by default")
	}
}
