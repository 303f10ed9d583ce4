package session

import "time"

// The length and maximum number of the steps in Activity, which together cover one day.
const (
	ActivityStepLength = 10 * time.Minute
	ActivitySteps      = 144
)

// Activity holds cluster-wide statistics for the last day, or since the cluster was created or restored.
type Activity struct {
	Step  time.Duration  // the length of one step: ActivityStepLength
	Steps []ActivityStep // consecutive, oldest first; the last one is still in progress
	ResponseMeta
}

// ActivityStep holds the statistics of one step.
type ActivityStep struct {
	Begin    time.Time
	Logins   int            // sessions created, including delegated ones
	Rejected int            // wrong passwords
	Ends     map[string]int // ended sessions by Event.Cause; absent causes are 0
	Sessions int            // session count at the end of the step
}
