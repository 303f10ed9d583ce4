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
		Use: "activity", Short: "Count log-ins, wrong passwords and log-outs of the last day", Args: cobra.NoArgs,
		Long: "Shows an hour in each line. With -o json it is ten minutes.",
	}
	return p.remoteCommand(c, func(ctx context.Context, r *remote, _ []string) error {
		activity, err := r.Activity(ctx)
		if err != nil {
			return err
		}
		return r.print(apiv1.FromActivity(activity), func() *table { return activityTable(activity.Steps) })
	})
}

// activityTable adds up the steps of each hour.
func activityTable(steps []session.ActivityStep) *table {
	t := &table{head: []string{"from", "log-ins", "wrong passwords", "sessions at the end", "ended"}}
	for len(steps) > 0 {
		hour := session.ActivityStep{Begin: steps[0].Begin, Ends: map[string]int{}}
		for len(steps) > 0 && steps[0].Begin.Truncate(time.Hour).Equal(hour.Begin.Truncate(time.Hour)) {
			hour.Logins, hour.Refused = hour.Logins+steps[0].Logins, hour.Refused+steps[0].Refused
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
		t.add(instant(hour.Begin), strconv.Itoa(hour.Logins), strconv.Itoa(hour.Refused), strconv.Itoa(hour.Sessions),
			strings.Join(ends, ", "))
	}
	return t
}
