package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/session"
)

// auditFlags select audit log records.
type auditFlags struct {
	user, session, clientIP string
	event                   session.EventKind
	since, until            timeFlag
	limit                   int
}

func (p *Program) auditCommand() *cobra.Command {
	var f auditFlags
	var output outputFlag
	var file string
	c := &cobra.Command{
		Use: "audit [FILE…]", Short: "Search the audit log",
		Long: `Reads the audit log of a node on this machine, including rotated files. The node does not need to be running.

The path comes from the node's configuration: --config FILE or the HYDRASTORE_… variables. You can also pass the files
as arguments; - is standard input. With audit.nodes: leader, pass the files of all nodes.

  hydrastore audit --config node1.yaml --of-user ada --since 24h`,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, files []string) error {
			query, err := f.toQuery()
			if err != nil {
				return err
			}
			if len(files) == 0 {
				if files, err = p.auditFiles(file); err != nil {
					return err
				}
			}
			result, err := p.queryAuditLogFiles(c.Context(), files, query)
			if err != nil {
				return err
			}
			items := []json.RawMessage{}
			for _, l := range result.Lines {
				items = append(items, l.Text)
			}
			return output.print(p.Stdout, map[string]any{"items": items, "next_cursor": nil},
				func() *table { return auditTable(result) })
		},
	}
	config.AddFileFlag(c.Flags(), &file, "the node's YAML configuration file")
	c.Flags().StringVar(&f.user, "of-user", "", "filter by user")
	c.Flags().StringVar(&f.session, "session", "", "filter by session ID")
	c.Flags().StringVar(&f.clientIP, "client-ip", "", "filter by client IP address")
	c.Flags().Var(newEnumFlag(&f.event, contract.AuditEventKinds()...), "event",
		"filter by kind of event, such as login_failed")
	c.Flags().Var(&f.since, "since", "start time: 24h (ago), 2026-03-01 (UTC) or 2026-03-01T09:30:00Z")
	c.Flags().Var(&f.until, "until", "end time (exclusive), in the same formats as --since")
	c.Flags().IntVar(&f.limit, "limit", 1000, "maximum number of records, keeping the newest; 0 for all")
	output.register(c)
	return c
}

func (f auditFlags) toQuery() (audit.Query, error) {
	q := audit.Query{Event: string(f.event), From: f.since.at, Until: f.until.at, Limit: f.limit}
	var err error
	if f.user != "" {
		if q.User, err = username.FoldOwner(f.user); err != nil {
			return q, usageErrorf("--of-user: %s", errorMessage(err))
		}
	}
	if f.session != "" {
		id, err := session.ParseID(f.session)
		if err != nil {
			return q, usageErrorf("--session: %s", errorMessage(err))
		}
		q.Session = id.String()
	}
	if f.clientIP != "" {
		if q.Address, err = netip.ParseAddr(f.clientIP); err != nil {
			return q, usageErrorf("--client-ip: %q is not an IP address", f.clientIP)
		}
		q.Address = q.Address.Unmap()
	}
	if f.limit < 0 {
		return q, usageErrorf("--limit must not be negative")
	}
	return q, nil
}

// auditFiles returns the audit log files of the node that the configuration file or the environment describes.
func (p *Program) auditFiles(file string) ([]string, error) {
	if file == "" {
		file = p.getenv("HYDRASTORE_CONFIG")
	}
	c, err := config.Load(config.Sources{File: file, Environ: p.Environ})
	if err != nil {
		return nil, err
	}
	switch {
	case c.Audit.File == "":
		return nil, usageErrorf(
			"the audit log is disabled: the configuration has no audit.file. For another node, pass its " +
				"configuration with --config, or its audit log files")
	case !c.Audit.WritesToFile():
		return nil, usageErrorf(
			"the node writes its audit log to standard output. Pipe the collected output to: hydrastore audit -")
	}
	files, err := audit.ListLogFiles(c.Audit.File)
	return files, explainAuditError(err)
}

func (p *Program) queryAuditLogFiles(ctx context.Context, files []string, q audit.Query) (audit.QueryResult, error) {
	r := audit.NewReader(q)
	for _, name := range files {
		var err error
		if name == "-" {
			err = r.Read(ctx, p.Stdin)
		} else {
			err = r.ReadFile(ctx, name)
		}
		if err != nil {
			return audit.QueryResult{}, explainAuditError(err)
		}
	}
	return r.Result(), nil
}

// explainAuditError adds a hint to an error from reading the audit log.
func explainAuditError(err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: only the node's user and root can read the audit log. Run this command as one of them", err)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: run this command where the node runs, in its working directory, or pass the audit log files",
			err)
	}
	return err
}

// timeFlag is an absolute time, or a duration before now.
type timeFlag struct {
	at   time.Time
	text string
}

// String implements pflag.Value.
func (f *timeFlag) String() string { return f.text }

// Set implements pflag.Value.
func (f *timeFlag) Set(text string) error {
	f.text = text
	if ago, err := time.ParseDuration(text); err == nil && ago > 0 {
		f.at = time.Now().Add(-ago)
		return nil
	}
	for _, form := range []string{time.DateOnly, time.RFC3339, "2006-01-02 15:04:05Z"} {
		if at, err := time.Parse(form, text); err == nil {
			f.at = at
			return nil
		}
	}
	return fmt.Errorf(
		"use a duration such as 24h, a date such as 2026-03-01, or a time such as 2026-03-01T09:30:00Z; got %q",
		text,
	)
}

// Type implements pflag.Value.
func (f *timeFlag) Type() string { return "time" }

func auditTable(a audit.QueryResult) *table {
	t := &table{header: []string{"time", "user", "session", "client", "description"}}
	for _, l := range a.Lines {
		at, err := time.Parse(time.RFC3339, l.Time)
		timestamp := l.Time
		if err == nil {
			timestamp = formatTime(at)
		}
		t.addRow(timestamp, l.User, l.SessionID, l.ClientIP, l.Description())
	}
	switch {
	case a.Truncated:
		t.footer = fmt.Sprintf("only the newest %d; --limit 0 shows all", len(a.Lines))
	case len(a.Lines) == 0 && a.Oldest != "":
		t.footer = "No records found. The audit log starts at " + a.Oldest + "."
	case len(a.Lines) == 0:
		t.footer = "No records found."
	}
	return t
}
