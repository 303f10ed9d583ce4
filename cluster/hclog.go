package cluster

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"slices"

	"github.com/hashicorp/go-hclog"
)

// raftLogger is an hclog.Logger that writes to slog, so that library logs share the server's format. slog controls the
// level.
type raftLogger struct {
	out     *slog.Logger
	name    string
	args    []any
	nodeCtx context.Context // once canceled, broken connections are expected
}

// newRaftLogger returns a logger for the named library. After nodeCtx is canceled, it logs at debug level.
func newRaftLogger(nodeCtx context.Context, out *slog.Logger, name string) hclog.Logger {
	return &raftLogger{out: out.With("part", name), name: name, nodeCtx: nodeCtx}
}

// reservedKeys are the attribute names that every log line already has. They must not be repeated, because JSON parsers
// treat duplicate keys differently.
var reservedKeys = []any{slog.TimeKey, slog.LevelKey, slog.MessageKey, slog.SourceKey, "node", "part"}

// prefixReservedLogKeys returns args with reserved keys prefixed.
func prefixReservedLogKeys(args []any) []any {
	args = slices.Clone(args)
	for i := 0; i < len(args); i += 2 {
		if slices.Contains(reservedKeys, args[i]) {
			args[i] = fmt.Sprint("raft_", args[i])
		}
	}
	return args
}

var levels = map[hclog.Level]slog.Level{
	hclog.Trace: slog.LevelDebug - 4,
	hclog.Debug: slog.LevelDebug,
	hclog.Info:  slog.LevelInfo,
	hclog.Warn:  slog.LevelWarn,
	hclog.Error: slog.LevelError,
}

// Log implements hclog.Logger, as do the methods below.
func (l *raftLogger) Log(level hclog.Level, msg string, args ...any) {
	at, ok := levels[level]
	if l.nodeCtx.Err() != nil {
		at = min(at, slog.LevelDebug)
	}
	if !ok || !l.out.Enabled(context.Background(), at) {
		return
	}
	attrs := prefixReservedLogKeys(args)
	for i, a := range attrs {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			attrs[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	l.out.Log(context.Background(), at, msg, attrs...)
}

// Trace logs at a level below debug.
func (l *raftLogger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }

// Debug logs at debug level.
func (l *raftLogger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }

// Info logs at info level.
func (l *raftLogger) Info(msg string, args ...any) { l.Log(hclog.Info, msg, args...) }

// Warn logs at warn level.
func (l *raftLogger) Warn(msg string, args ...any) { l.Log(hclog.Warn, msg, args...) }

// Error logs at error level.
func (l *raftLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l *raftLogger) enabled(level hclog.Level) bool {
	return l.out.Enabled(context.Background(), levels[level])
}

// IsTrace reports whether the trace level is enabled.
func (l *raftLogger) IsTrace() bool { return l.enabled(hclog.Trace) }

// IsDebug reports whether the debug level is enabled.
func (l *raftLogger) IsDebug() bool { return l.enabled(hclog.Debug) }

// IsInfo reports whether the info level is enabled.
func (l *raftLogger) IsInfo() bool { return l.enabled(hclog.Info) }

// IsWarn reports whether the warn level is enabled.
func (l *raftLogger) IsWarn() bool { return l.enabled(hclog.Warn) }

// IsError reports whether the error level is enabled.
func (l *raftLogger) IsError() bool { return l.enabled(hclog.Error) }

// ImpliedArgs returns the arguments passed to With.
func (l *raftLogger) ImpliedArgs() []any { return l.args }

// With returns a logger that adds args to every line.
func (l *raftLogger) With(args ...any) hclog.Logger {
	return &raftLogger{
		out: l.out.With(
			prefixReservedLogKeys(args)...), name: l.name, args: append(l.args[:len(l.args):len(l.args)],
			args...), nodeCtx: l.nodeCtx,
	}
}

// Name returns the logger's name.
func (l *raftLogger) Name() string { return l.name }

// Named returns a sublogger with name appended.
func (l *raftLogger) Named(name string) hclog.Logger { return l.ResetNamed(l.name + "." + name) }

// ResetNamed returns a logger with the given name.
func (l *raftLogger) ResetNamed(name string) hclog.Logger {
	return &raftLogger{out: l.out, name: name, args: l.args, nodeCtx: l.nodeCtx}
}

// SetLevel does nothing, because slog controls the level.
func (l *raftLogger) SetLevel(hclog.Level) {}

// GetLevel returns the lowest enabled level.
func (l *raftLogger) GetLevel() hclog.Level {
	for _, level := range []hclog.Level{hclog.Trace, hclog.Debug, hclog.Info, hclog.Warn} {
		if l.enabled(level) {
			return level
		}
	}
	return hclog.Error
}

// StandardLogger returns a log.Logger that logs at info level.
func (l *raftLogger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return slog.NewLogLogger(l.out.Handler(), slog.LevelInfo)
}

// StandardWriter returns a writer that logs at info level.
func (l *raftLogger) StandardWriter(opts *hclog.StandardLoggerOptions) io.Writer {
	return l.StandardLogger(opts).Writer()
}
