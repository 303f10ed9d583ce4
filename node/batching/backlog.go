package batching

import (
	"strings"
	"time"
)

// minBacklogCost is the cost of a caller's unfinished commands from which they are a backlog: a fifth of an entry.
const minBacklogCost = 2 * time.Millisecond

const backlogPrefix = "backlogs of "

// HoldGroup returns the group whose holds apply to group: the shared one for its backlogs, and otherwise group itself.
// With separate holds, a caller would get the minimum rate of FlowControl twice.
func HoldGroup(group string) string { return strings.TrimPrefix(group, backlogPrefix) }

// backlogTracker moves a caller with a backlog out of a group that it shares with other callers. The leader serves a
// group's batches in the order of their arrival, so the others would wait for what that caller has in flight at all
// nodes. It is not safe for concurrent use.
type backlogTracker struct {
	costs map[Flow]time.Duration // of the queued and sent commands, by callerOf; no zero values
}

// callerOf returns the same value for the flows that divide one share of their group.
func callerOf(f Flow) Flow {
	if f.Subgroup != "" {
		f.Owner.Name = ""
	}
	return f
}

// isTracked reports whether f belongs to a user or a service. Applications have groups of their own.
func isTracked(f Flow) bool { return f.Owner.Name != "" && !f.Owner.IsApplication }

// assign returns the flow in which a new command of f waits.
func (t *backlogTracker) assign(f Flow) Flow {
	if isTracked(f) && t.costs[callerOf(f)] >= minBacklogCost {
		f.Group = backlogPrefix + f.Group
	}
	return f
}

// add counts a command until remove is called for it.
func (t *backlogTracker) add(p *pendingCommand) {
	if isTracked(p.flow) {
		t.costs[callerOf(p.flow)] += p.load().Cost()
	}
}

func (t *backlogTracker) remove(p *pendingCommand) {
	if !isTracked(p.flow) {
		return
	}
	caller := callerOf(p.flow)
	t.costs[caller] -= p.load().Cost()
	if t.costs[caller] == 0 {
		delete(t.costs, caller)
	}
}
