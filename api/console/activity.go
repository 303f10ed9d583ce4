package console

import (
	"context"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// activityView is the template data for the last day's activity.
type activityView struct {
	Sessions int // current count
	Logins   int
	Rejected int
	Ended    int
	Reasons  []sessionEndReasonCount // why sessions ended, most frequent first
	Charts   struct{ Sessions, Logins, Ends chart }
}

// sessionEndReasonCount is one reason why sessions ended, with the number of such sessions.
type sessionEndReasonCount struct {
	Kind  int // chart color, from 1
	Text  string
	Count int
}

// sessionEndReasonLabels maps each Event.Cause to its display text. Causes of the same kind share a color.
func sessionEndReasonLabels() []struct {
	cause string
	kind  int
	text  string
} {
	return []struct {
		cause string
		kind  int
		text  string
	}{
		{"logout", kindLogout, "logged out"},
		{"identity_provider", kindLogout, "logged out at their identity provider"},
		{"parent", kindLogout, "delegated sessions whose parent ended"},
		{"idle", kindTimeout, "idle timeout"},
		{"inactive", kindTimeout, "inactivity timeout"},
		{"absolute", kindTimeout, "absolute lifetime expired"},
		{"unbound", kindTimeout, "no device was bound in time"},
		{"unconfirmed", kindTimeout, "their identity provider or directory did not confirm them in time"},
		{"refused", kindRevoked, "refused by their identity provider or directory"},
		{"not_allowed", kindRevoked, "their user's claims are no longer allowed"},
		{"renamed", kindRevoked, "their user was renamed at the identity provider"},
		{"revoked", kindRevoked, "revoked"},
		{"user", kindRevoked, "account disabled, deleted or changed"},
		{"replaced", kindRevoked, "replaced by a new login"},
		{"evicted", kindRevoked, "evicted by a new login"},
		{"quota", kindRevoked, "evicted at their user's memory quota"},
		{"reused_key", kindAlarm, "a superseded key was used: it may be stolen"},
	}
}

// Categories of reasons why sessions ended, in the order in which the chart stacks and colors them.
const (
	kindLogout = iota + 1
	kindTimeout
	kindRevoked
	kindAlarm
	numKinds = kindAlarm
)

func (c *console) showActivity(ctx context.Context, req *adminRequest) (any, error) {
	activity, err := c.service.Activity(ctx, req.Call)
	if err != nil {
		return nil, err
	}
	view := activityView{Sessions: latestSessionCount(activity)}
	steps := padStepsToFullDay(activity.Steps)
	for _, s := range steps {
		view.Logins += s.Logins
		view.Rejected += s.Rejected
	}
	for _, r := range sessionEndReasonLabels() {
		count := 0
		for _, s := range steps {
			count += s.Ends[r.cause]
		}
		view.Ended += count
		if count > 0 {
			view.Reasons = append(view.Reasons, sessionEndReasonCount{r.kind, r.text, count})
		}
	}
	slices.SortStableFunc(view.Reasons, func(a, b sessionEndReasonCount) int { return b.Count - a.Count })
	view.Charts.Sessions = sessionsChart(steps)
	view.Charts.Logins = barChart(steps, []string{"logins", "wrong passwords"}, func(s session.ActivityStep) []int {
		return []int{s.Logins, s.Rejected}
	})
	kinds := []string{"logged out", "timed out", "revoked or evicted", "with a stolen key"}
	view.Charts.Ends = barChart(steps, kinds, endedSessionsByCategory)
	return view, nil
}

func latestSessionCount(a session.Activity) int {
	if len(a.Steps) == 0 {
		return 0
	}
	return a.Steps[len(a.Steps)-1].Sessions
}

func endedSessionsByCategory(s session.ActivityStep) []int {
	counts := make([]int, numKinds)
	for _, r := range sessionEndReasonLabels() {
		counts[r.kind-1] += s.Ends[r.cause]
	}
	return counts
}

// padStepsToFullDay prepends empty time intervals if the cluster is younger than a day, so that charts always span a
// full day.
func padStepsToFullDay(steps []session.ActivityStep) []session.ActivityStep {
	if len(steps) == 0 {
		return nil
	}
	missing := max(0, session.ActivitySteps-len(steps))
	day := make([]session.ActivityStep, missing, missing+len(steps))
	for i := range day {
		day[i].Begin = steps[0].Begin.Add(-time.Duration(missing-i) * session.ActivityStepLength)
	}
	return append(day, steps...)
}
