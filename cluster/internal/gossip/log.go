package gossip

import (
	"bytes"
	"log"
	"log/slog"
	"strings"

	"github.com/hydrastore/hydrastore/internal/loglimit"
)

// maxLineBytes limits a log line, because memberlist logs untrusted input.
const maxLineBytes = 1 << 10

// newLogger adapts an slog.Logger for memberlist, which logs no keys. suspected is called for members that fail a
// probe. memberlist has no event for that, so its log line is parsed.
func newLogger(to *slog.Logger, suspected func(name string)) *log.Logger {
	return log.New(&memberlistLogWriter{to: to, suspected: suspected}, "", 0)
}

// The text that memberlist v0.6.0 logs around the name of a member that failed direct and indirect probes.
const (
	suspectPrefix = "Suspect "
	suspectSuffix = " has failed, no acks received"
)

// memberlistLogWriter forwards each memberlist line to slog at the line's level.
type memberlistLogWriter struct {
	to        *slog.Logger
	suspected func(name string)
	limit     loglimit.Limiter
}

// Write implements io.Writer for one line.
func (w *memberlistLogWriter) Write(line []byte) (int, error) {
	text := string(bytes.TrimSpace(line[:min(len(line), maxLineBytes)]))
	level, text := cutLogLevel(text)
	text = strings.TrimPrefix(text, "memberlist: ")
	if name, ok := strings.CutPrefix(text, suspectPrefix); ok {
		if name, ok = strings.CutSuffix(name, suspectSuffix); ok {
			w.suspected(name)
		}
	}
	w.limit.Log(w.to, level, logRateLimitKey(level, text), text, "part", "gossip")
	return len(line), nil
}

// logRateLimitKey returns a line's rate-limit key: the prefix that peers cannot control, up to a number, a quote or an
// error text. Lines about membership changes are their own key, so all of them are logged.
func logRateLimitKey(level slog.Level, text string) string {
	if level < slog.LevelWarn && !strings.Contains(text, "from=") {
		return text
	}
	if i := strings.IndexAny(text, `0123456789:"'(=`); i >= 0 {
		return text[:i]
	}
	return text
}

// cutLogLevel removes the level prefix from a line. A line without one is treated as an error.
func cutLogLevel(line string) (slog.Level, string) {
	for _, l := range []struct {
		mark  string
		level slog.Level
	}{
		{"[DEBUG] ", slog.LevelDebug},
		{"[INFO] ", slog.LevelInfo},
		{"[WARN] ", slog.LevelWarn},
		{"[ERR] ", slog.LevelError},
		{"[ERROR] ", slog.LevelError},
	} {
		if rest, ok := strings.CutPrefix(line, l.mark); ok {
			return l.level, rest
		}
	}
	return slog.LevelError, line
}
