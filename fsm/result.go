package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Applied is the outcome of one entry. It is the caller's.
type Applied struct {
	Index   uint64
	ClockMS int64 // the replicated clock after the entry
	// Ignored: the entry was meant for another epoch than the log's term. It has changed nothing, not even the clock.
	Ignored bool
	Batches []AppliedBatch
	// in the order in which they ended: first those that were due, then what commands ended beside their purpose
	Ended []Ended
	// Emptied: a filling began, and all users and sessions that there were are forgotten, none of them among Ended.
	Emptied bool
	// What nodes ask each other about seal keys. It is not part of the state: whoever restores a snapshot misses it.
	SealQuestions []SealQuestion
	SealAnswers   []SealAnswer
	Events        []Event // in the order in which they happened; nil unless Options.Events asks for them
}

// AppliedBatch has the results of one batch's commands, in their order. What Options.Awaited does not ask for has no
// payload of sessions.
type AppliedBatch struct {
	Origin      string
	Incarnation uint64
	Number      uint64
	Results     []*fsmpb.Result
}

// Ended is a session that the machine removed in an entry, without a command that names it by its id or its user.
type Ended struct {
	ID         session.ID
	Number     uint64
	User       string
	Cause      Cause
	DeadlineMS int64 // 0 = never
}
