package cli

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) clusterActivityCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "activity", Short: "Show login, failed login and logout counts for the last 24 hours", Args: cobra.NoArgs,
		Long: "Prints one row per hour. With -o json, each item covers ten minutes.",
	}
	return p.commandWithClusterClient(c, func(ctx context.Context, r *clusterClient, _ []string) error {
		activity, err := r.Activity(ctx)
		if err != nil {
			return err
		}
		return r.print(apiv1.FromActivity(activity), func() *table { return activityTable(activity.Steps) })
	})
}

// activityTable sums the steps by hour.
func activityTable(steps []session.ActivityStep) *table {
	t := &table{header: []string{"from", "logins", "failed logins", "open sessions", "ended"}}
	for len(steps) > 0 {
		hour := session.ActivityStep{Begin: steps[0].Begin, Ends: map[string]int{}}
		for len(steps) > 0 && steps[0].Begin.Truncate(time.Hour).Equal(hour.Begin.Truncate(time.Hour)) {
			hour.Logins, hour.Rejected = hour.Logins+steps[0].Logins, hour.Rejected+steps[0].Rejected
			hour.Sessions = steps[0].Sessions
			for cause, n := range steps[0].Ends {
				hour.Ends[cause] += n
			}
			steps = steps[1:]
		}
		var ends []string
		for _, cause := range slices.Sorted(maps.Keys(hour.Ends)) {
			ends = append(ends, cause+" "+strconv.Itoa(hour.Ends[cause]))
		}
		t.addRow(formatTime(hour.Begin), strconv.Itoa(hour.Logins), strconv.Itoa(hour.Rejected), strconv.Itoa(hour.Sessions),
			strings.Join(ends, ", "))
	}
	return t
}
