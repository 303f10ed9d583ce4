package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// maxHistoryPages bounds how many audit log pages one command reads when matches are sparse.
const maxHistoryPages = 100

func (p *Program) userHistoryCommand() *cobra.Command {
	var limit int
	c := &cobra.Command{
		Use: "history NAME", Short: "Show a user's recent audit events", Args: cobra.ExactArgs(1),
		Long: `Shows logins, logouts and their causes, newest first, from the audit log of the responding node.
With audit.nodes: leader, each node has only part of the log. hydrastore audit offers more filters.`,
		ValidArgsFunction: p.completeName(userNames),
	}
	c.Flags().IntVar(&limit, "limit", 20, "maximum number of events")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, args []string) error {
		if limit < 1 || limit > session.MaxPageSize {
			return usageErrorf("--limit must be between 1 and %d", session.MaxPageSize)
		}
		events, last, err := r.fetchHistory(ctx, session.HistoryQuery{User: args[0], Limit: limit})
		if err != nil {
			return err
		}
		if last.Off {
			return session.Errorf(session.CodeNotFound,
				"the responding node has no audit log file: set audit.file in its configuration")
		}
		last.Events = events
		return r.print(apiv1.FromHistory(last), func() *table { return historyTable(events, last) })
	})
}

// fetchHistory reads audit log pages until it has q.Limit events or reaches the end.
func (r *clusterClient) fetchHistory(
	ctx context.Context, q session.HistoryQuery,
) (events []session.HistoryEvent, last session.HistoryPage, err error) {
	for range maxHistoryPages {
		wasLagging := last.Lagging
		if last, err = r.History(ctx, q); err != nil {
			return nil, last, err
		}
		last.Lagging = last.Lagging || wasLagging
		events = append(events, last.Events...)
		q.Before, q.Limit = last.Next, q.Limit-len(last.Events)
		if q.Limit <= 0 || last.Next == "" {
			break
		}
	}
	return events, last, nil
}

func historyTable(events []session.HistoryEvent, lastPage session.HistoryPage) *table {
	t := &table{header: []string{"time", "session", "client", "description"}}
	for _, e := range events {
		t.addRow(formatTime(e.Time), idOrNone(e.Session), addressOrNone(e.ClientAddress), e.Description)
	}
	switch {
	case !lastPage.ReadBackTo.IsZero():
		t.footer = fmt.Sprintf("Searched the audit log back to %s.", formatTime(lastPage.ReadBackTo))
	case len(events) == 0:
		t.footer = "No records found in the audit log."
	}
	t.footer = withHistoryWarnings(t.footer, lastPage)
	return t
}

// withHistoryWarnings appends a line to a footer for each reason why a page lacks events.
func withHistoryWarnings(footer string, page session.HistoryPage) string {
	if page.LeaderOnly {
		footer += "\nThe responding node records events only while it is the leader. The other nodes have the rest."
	}
	if page.Lagging {
		footer += "\nThe newest events are missing, because the responding node cannot write its audit log. See its log."
	}
	return strings.TrimPrefix(footer, "\n")
}
