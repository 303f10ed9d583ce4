package server

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/encryption"
)

// ldapAuthenticators creates the authenticators for the configured LDAP directories.
func ldapAuthenticators(c config.Config, logger *slog.Logger) (all []auth.Authenticator, err error) {
	for _, d := range c.Directories {
		d.Logger = logger
		directory, err := auth.NewDirectory(d)
		if err != nil {
			return nil, fmt.Errorf("prepare the directory %s: %w", d.Kind, err)
		}
		all = append(all, directory)
	}
	return all, nil
}

// NewLogHandler returns a handler that formats the log as configured, and writes it to w.
func NewLogHandler(w io.Writer, c config.Log) slog.Handler {
	options := &slog.HandlerOptions{Level: c.Level}
	if c.Format == "text" {
		return slog.NewTextHandler(w, options)
	}
	return slog.NewJSONHandler(w, options)
}

// newDroppedLogLinesCounter exports Options.DroppedLogLines, which may be nil.
func newDroppedLogLinesCounter(dropped func() uint64) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "hydrastore_dropped_log_lines_total",
		Help: "Log lines dropped because standard error was blocked or failed.",
	}, func() float64 {
		if dropped == nil {
			return 0
		}
		return float64(dropped())
	})
}

func warnIfStorageUnencrypted(log *slog.Logger, keys encryption.Keyring) {
	switch {
	case !keys.Enabled():
		log.Warn("stored data and backups are not encrypted, and can contain valid session IDs: " +
			"run `hydrastore encryption init --existing-data FILE` and set encryption.keys_file")
	case keys.RequireKey(encryption.None) == nil:
		log.Warn("unencrypted data and backups are still accepted: " +
			"remove `none` from the encryption keys when re-encryption has finished")
	}
}
