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
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/session"
)

// auditFlags say which lines of the trail are wanted.
type auditFlags struct {
	user, session, clientIP string
	since, until            momentFlag
	limit                   int
}

func (p *Program) auditCommand() *cobra.Command {
	var f auditFlags
	var output outputFlag
	var file string
	c := &cobra.Command{
		Use: "audit [FILE…]", Short: "Say who logged in, who was logged out, and why",
		Long: `Reads the audit trail of a node on this machine, with the files that it was renamed to. The node need not run.

The node's configuration says where the trail is: --config FILE, or the node's HYDRASTORE_… variables. You can also name
the trail's files. - is standard input. If the nodes have audit.nodes: leader, name the files of all nodes.

  hydrastore audit --config node1.yaml --of-user ada --since 24h`,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, files []string) error {
			query, err := f.query()
			if err != nil {
				return err
			}
			if len(files) == 0 {
				if files, err = p.auditFiles(file); err != nil {
					return err
				}
			}
			answer, err := p.readAudit(c.Context(), files, query)
			if err != nil {
				return err
			}
			items := []json.RawMessage{}
			for _, l := range answer.Lines {
				items = append(items, l.Text)
			}
			return output.print(p.Stdout, map[string]any{"items": items, "next_cursor": nil},
				func() *table { return auditTable(answer) })
		},
	}
	config.AddFileFlag(c.Flags(), &file, "YAML file of the node whose trail is read")
	c.Flags().StringVar(&f.user, "of-user", "", "what happened to this user")
	c.Flags().StringVar(&f.session, "session", "", "what happened to the session with this id")
	c.Flags().StringVar(&f.clientIP, "client-ip", "", "what came from this address")
	c.Flags().Var(&f.since, "since", "from this moment on: 24h (ago), 2026-03-01 (UTC), or 2026-03-01T09:30:00Z")
	c.Flags().Var(&f.until, "until", "before this moment, written in the same ways")
	c.Flags().IntVar(&f.limit, "limit", 1000, "the newest so many, 0 for all")
	output.define(c)
	return c
}

func (f auditFlags) query() (audit.Query, error) {
	q := audit.Query{From: f.since.at, Until: f.until.at, Most: f.limit}
	var err error
	if f.user != "" {
		if q.User, err = session.FoldOwner(f.user); err != nil {
			return q, usagef("--of-user: %s", messageOf(err))
		}
	}
	if f.session != "" {
		id, err := session.ParseID(f.session)
		if err != nil {
			return q, usagef("--session: %s", messageOf(err))
		}
		q.Session = id.String()
	}
	if f.clientIP != "" {
		if q.Address, err = netip.ParseAddr(f.clientIP); err != nil {
			return q, usagef("--client-ip: %q is no IP address", f.clientIP)
		}
		q.Address = q.Address.Unmap()
	}
	if f.limit < 0 {
		return q, usagef("--limit must not be negative")
	}
	return q, nil
}

// auditFiles finds the trail of the node that a configuration, or the environment, describes.
func (p *Program) auditFiles(file string) ([]string, error) {
	if file == "" {
		file = p.getenv("HYDRASTORE_CONFIG")
	}
	c, err := config.Load(config.Input{File: file, Environ: p.Environ})
	if err != nil {
		return nil, err
	}
	switch {
	case c.Audit.File == "":
		return nil, usagef("the node keeps no audit trail: its configuration has no audit.file. " +
			"If you mean another node, name its configuration with --config, or the files of its trail")
	case !c.Audit.ToFile():
		return nil, usagef("the node writes its audit trail to standard output. " +
			"Send what was collected from there to: hydrastore audit -")
	}
	files, err := audit.Files(c.Audit.File)
	return files, explainAudit(err)
}

func (p *Program) readAudit(ctx context.Context, files []string, q audit.Query) (audit.Answer, error) {
	r := audit.NewReader(q)
	for _, name := range files {
		var err error
		if name == "-" {
			err = r.Read(ctx, p.Stdin)
		} else {
			err = r.File(ctx, name)
		}
		if err != nil {
			return audit.Answer{}, explainAudit(err)
		}
	}
	return r.Answer(), nil
}

// explainAudit says what to do about a trail that cannot be read.
func explainAudit(err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: only the node's user and root may read an audit trail. Run this command as one of them", err)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: run this command where the node runs, in the same folder, or name the files of the trail", err)
	}
	return err
}

// momentFlag is a moment, or how long ago it was.
type momentFlag struct {
	at   time.Time
	text string
}

// String implements pflag.Value.
func (f *momentFlag) String() string { return f.text }

// Set implements pflag.Value.
func (f *momentFlag) Set(text string) error {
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
		"use a time ago such as 24h, a day such as 2026-03-01, or a moment such as 2026-03-01T09:30:00Z; this is %q",
		text,
	)
}

// Type implements pflag.Value.
func (f *momentFlag) Type() string { return "time" }

func auditTable(a audit.Answer) *table {
	t := &table{head: []string{"time", "user", "session", "client", "what happened"}}
	for _, l := range a.Lines {
		at, err := time.Parse(time.RFC3339, l.Time)
		shown := l.Time
		if err == nil {
			shown = instant(at)
		}
		t.add(shown, l.User, l.SessionID, l.ClientIP, l.Words())
	}
	switch {
	case a.Cut:
		t.foot = fmt.Sprintf("only the newest %d; --limit 0 shows all", len(a.Lines))
	case len(a.Lines) == 0 && a.Oldest != "":
		t.foot = "Nothing was found. The trail begins at " + a.Oldest + "."
	case len(a.Lines) == 0:
		t.foot = "Nothing was found."
	}
	return t
}
