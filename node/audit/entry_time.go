package audit

import "github.com/hydrastore/hydrastore/fsm"

// EntryTime is the time of a log entry. Lines show the wall clock, and are ordered by the replicated clock, which never
// goes back.
type EntryTime struct {
	ClockMS    int64 // the replicated clock, in Unix milliseconds
	WallOffset fsm.WallOffset
}

func (t EntryTime) wall() string { return formatTime(t.WallOffset.Time(t.ClockMS).UnixMilli()) }

// clusterIfOffset returns "" if the two clocks agree.
func (t EntryTime) clusterIfOffset() string {
	if t.WallOffset == 0 {
		return ""
	}
	return formatTime(t.ClockMS)
}
