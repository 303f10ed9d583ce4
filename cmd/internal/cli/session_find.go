package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// maxFoundEvents is how many events "session find" tries to collect.
const maxFoundEvents = 50

func (p *Program) sessionFindCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "find APPLICATION", Short: "Find an application's session by its cookie",
		Long: `Reads a cookie from standard input, and shows the session's user, size, TTL and field names, and its history
from the audit log of the responding node. The history remains after the session has ended. No value is shown.

Paste the cookie's value as the browser has it, a whole Cookie header, the id, or the name of the Redis key. The
cookie opens the session, so it is not accepted as an argument.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 { // cobra's message could repeat the cookie
				return usageErrorf("session find takes the name of an application, and reads the cookie from standard input")
			}
			return nil
		},
		ValidArgsFunction: p.completeName(applicationNames),
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		cookie, err := p.readCookie()
		if err != nil {
			return err
		}
		found, history, err := r.findSession(ctx, args[0], cookie)
		if err != nil {
			return err
		}
		if r.output.format == "json" {
			return writeJSON(p.Stdout, apiv1.FromSessionLookup(found, history))
		}
		return printSessionLookup(p.Stdout, found, history)
	})
}

// readCookie reads standard input, without echo if that is a terminal.
func (p *Program) readCookie() (string, error) {
	if terminal, ok := p.stdinTerminal(); ok {
		return p.promptPassword(terminal, "Cookie: ")
	}
	text, err := io.ReadAll(io.LimitReader(p.Stdin, session.MaxCookieBytes+1)) // the server rejects the excess
	if err != nil {
		return "", fmt.Errorf("read the cookie: %w", err)
	}
	if strings.TrimSpace(string(text)) == "" {
		return "", usageErrorf("standard input has no cookie")
	}
	return string(text), nil
}

// findSession reads audit log pages until it has maxFoundEvents or reaches the end.
func (r *clusterClient) findSession(
	ctx context.Context, application, cookie string,
) (found session.SessionLookup, history session.HistoryPage, err error) {
	var events []session.HistoryEvent
	bans := map[string]session.KeyBan{} // by user
	for range maxHistoryPages {
		q := session.CookieQuery{Application: application, Cookie: cookie, Before: history.Next}
		if found, history, err = r.FindApplicationSession(ctx, q); err != nil {
			return found, history, err
		}
		events = append(events, history.Events...)
		for _, ban := range found.Bans {
			bans[ban.User] = ban
		}
		if len(events) >= maxFoundEvents || history.Next == "" {
			break
		}
	}
	history.Events = events
	found.Bans = slices.SortedFunc(maps.Values(bans), func(a, b session.KeyBan) int { return cmp.Compare(a.User, b.User) })
	return found, history, nil
}

func printSessionLookup(w io.Writer, found session.SessionLookup, history session.HistoryPage) error {
	for _, ban := range found.Bans {
		fmt.Fprintf(w, "After a revocation, %s is banned from this key until %s, and needs a new cookie to log in.\n\n",
			cmp.Or(ban.User, "a user whom the profile cannot read"), formatTime(time.Now().Add(ban.TTL)))
	}
	var tables []*table
	for _, k := range found.Keys {
		tables = append(tables, storedKeyTable(k, found.Profile))
	}
	if len(found.Keys) == 0 {
		fmt.Fprint(w, "No session with this id is stored.\n\n")
	}
	for i, t := range append(tables, keyHistoryTable(history)) {
		if i > 0 {
			fmt.Fprintln(w)
		}
		if err := t.write(w); err != nil {
			return err
		}
	}
	return nil
}

func storedKeyTable(k session.StoredKey, profile string) *table {
	t := &table{}
	user, ttl := cmp.Or(k.User, "none"), "none"
	if k.Unreadable {
		user += " (the profile cannot read the value)"
	}
	if k.TTL > 0 {
		ttl = k.TTL.String()
	}
	t.addRow("user", user)
	t.addRow("session", idOrNone(k.Session))
	t.addRow("database", strconv.Itoa(k.Database))
	t.addRow("size", humanize.IBytes(uint64(k.Bytes))+" ("+k.Type+")")
	t.addRow("ttl", ttl)
	t.addRow("profile", cmp.Or(profile, "not detected yet"))
	t.addRow("fields", strings.Join(k.Fields, ", "))
	if k.Session.IsZero() {
		t.footer = "This is a plain key, because its name matches no session pattern. See hydrastore app show."
	}
	return t
}

func keyHistoryTable(history session.HistoryPage) *table {
	t := &table{header: []string{"time", "user", "session", "description"}}
	for _, e := range history.Events {
		t.addRow(formatTime(e.Time), e.User, idOrNone(e.Session), e.Description)
	}
	switch {
	case history.Off:
		t = &table{footer: "There is no history, because the responding node has no audit.file."}
	case !history.ReadBackTo.IsZero():
		t.footer = fmt.Sprintf("Searched the audit log back to %s.", formatTime(history.ReadBackTo))
	case len(history.Events) == 0:
		t = &table{footer: "The audit log has no event. Sessions without a user are logged only when they are evicted."}
	}
	t.footer = withHistoryWarnings(t.footer, history)
	return t
}
