package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) eventsCommand() *cobra.Command {
	var state bool
	var after string
	c := &cobra.Command{
		Use: "events", Short: "Stream logins, logouts and other session events", Args: cobra.NoArgs,
		Long: `Prints new events until Ctrl-C. If a node fails, the stream resumes on another node.
With -o json, each event is one line. For past events, use hydrastore audit.`,
	}
	c.Flags().BoolVar(&state, "state", false, "start with a snapshot of the active sessions")
	c.Flags().StringVar(&after, "after", "", "resume after this event ID, if the later events are still retained")
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		events := r.Subscribe(session.SubscribeOptions{State: state, After: session.EventID(after)})
		defer events.Close()
		for ctx.Err() == nil { // Ctrl-C is not an error
			batch, err := events.Next(ctx)
			if err != nil && ctx.Err() == nil {
				return err
			}
			for i := range batch.Events {
				if err := r.printEvent(&batch.Events[i]); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (r *clusterClient) printEvent(e *session.Event) error {
	if r.output.format == "json" {
		return json.NewEncoder(r.program.Stdout).Encode(e)
	}
	words := []string{formatTime(e.Time), strings.ReplaceAll(string(e.Kind), "_", " ")}
	if !e.Session.IsZero() {
		words = append(words, e.Session.String())
	}
	for _, word := range []string{e.User, e.Cause, e.Reason} {
		if word != "" {
			words = append(words, word)
		}
	}
	_, err := fmt.Fprintln(r.program.Stdout, strings.Join(words, "  "))
	return err
}
