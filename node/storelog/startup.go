package storelog

import "sync/atomic"

// maxStartupBacklog is the number of entries that a starting server may be behind when it becomes ready.
const maxStartupBacklog = maxEntriesPerSecond / 2

// startupProgress tells whether a server has reached the end of the log since its start. One catch-up is not enough:
// while it reads a long log, the other servers append more, and every write would wait for that backlog. The zero value
// is a server that has not read the log. It is safe for concurrent use.
type startupProgress struct {
	hasRead, hasCaughtUp atomic.Bool
}

// observeCatchUp records a catch-up from one entry number to another.
func (p *startupProgress) observeCatchUp(from, to uint64) {
	if to <= from+maxStartupBacklog {
		p.hasCaughtUp.Store(true)
	}
	p.hasRead.Store(true)
}

// hasBacklog reports whether the server has read the log, but has only had long catch-ups so far.
func (p *startupProgress) hasBacklog() bool { return p.hasRead.Load() && !p.hasCaughtUp.Load() }
