package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// historyPages bounds how many parts of a long trail one command reads, when it finds little.
const historyPages = 100

func (p *Program) userHistoryCommand() *cobra.Command {
	var limit int
	c := &cobra.Command{
		Use: "history NAME", Short: "Say what happened to a user lately", Args: cobra.ExactArgs(1),
		Long: `Shows log-ins, log-outs and their causes, the newest first, from the audit trail of the node that answers.
With audit.nodes: leader each node knows a part. hydrastore audit searches a trail by more than users.`,
	}
	c.Flags().IntVar(&limit, "limit", 20, "at most so many")
	return p.remoteCommand(c, func(ctx context.Context, r *remote, args []string) error {
		if limit < 1 || limit > session.MaxPageSize {
			return usagef("--limit must be between 1 and %d", session.MaxPageSize)
		}
		events, last, err := r.history(ctx, session.HistoryQuery{User: args[0], Limit: limit})
		if err != nil {
			return err
		}
		if last.Off {
			return session.Errorf(session.CodeNotFound,
				"the node that answered keeps no audit trail in a file: set audit.file in its configuration")
		}
		last.Events = events
		return r.print(apiv1.FromHistory(last), func() *table { return historyTable(events, last) })
	})
}

// history reads parts of the trail until there are as many events as q asks for, or the trail ends.
func (r *remote) history(
	ctx context.Context, q session.HistoryQuery,
) (events []session.HistoryEvent, last session.History, err error) {
	for range historyPages {
		if last, err = r.History(ctx, q); err != nil {
			return nil, last, err
		}
		events = append(events, last.Events...)
		q.Before, q.Limit = last.Next, q.Limit-len(last.Events)
		if q.Limit <= 0 || last.Next == "" {
			break
		}
	}
	return events, last, nil
}

func historyTable(events []session.HistoryEvent, last session.History) *table {
	t := &table{head: []string{"time", "session", "client", "what happened"}}
	for _, e := range events {
		t.add(instant(e.Time), idOrNone(e.Session), addressOrNone(e.ClientAddress), e.Words)
	}
	switch {
	case !last.Back.IsZero():
		t.foot = fmt.Sprintf("The trail was read back to %s.", instant(last.Back))
	case len(events) == 0:
		t.foot = "Nothing was found in the whole trail."
	}
	return t
}
