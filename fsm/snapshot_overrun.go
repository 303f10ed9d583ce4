package fsm

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/session"
)

// A few short commands can overwrite all the memory that a paced snapshot may retain. Every later entry would then wait
// until it is written. So Apply cancels it instead, and names the application that must be paused during the retry.
// The replicated state does not depend on that. See docs/adr/0200-snapshot-overruns.md.

const (
	// maxPaceDelay is how long entries wait for a snapshot because of one application. A login needs three entries within
	// the default request timeout of 5 s.
	maxPaceDelay = 750 * time.Millisecond
	// nominalSnapshotTimePerByte is 100 MB a second, as measured with three busy nodes on two cores. A longer wait is not
	// the fault of the application, so that a slow disk does not get it paused at all nodes.
	nominalSnapshotTimePerByte = 10 * time.Nanosecond
	// maxOverruns can follow each other. Apply then waits, because the log must be compacted.
	maxOverruns = 3
	// A pause ends with the retry, and at the latest after maxRetryDelay plus pauseSlowdown times its nominal duration.
	maxRetryDelay = 8 * time.Second
	pauseSlowdown = 2
)

// snapshotOverrun describes the latest paced snapshot that Apply has canceled. It is immutable.
type snapshotOverrun struct {
	application string
	count       int             // of consecutive overruns
	until       time.Time       // by Options.Now, because the replicated clock stands still while apply does
	retry       context.Context // its snapshotHold.ended; nil = it has not begun
}

func nominalSnapshotTime(bytes int64) time.Duration {
	return time.Duration(bytes) * nominalSnapshotTimePerByte
}

// OverrunningApplication returns the application because of which Apply has canceled a PacedSnapshot, until the next
// one has ended; otherwise "". The caller should then append a PauseApplication every tenth of PauseDuration. It takes
// no lock.
func (m *Machine) OverrunningApplication() string {
	overrun := m.overrun.Load()
	if overrun == nil || m.now().After(overrun.until) {
		return ""
	}
	if overrun.retry != nil && overrun.retry.Err() != nil {
		return ""
	}
	return overrun.application
}

// beginRetry makes a new paced snapshot, which lasts as long as ended, the retry of the latest overrun. If that has had
// one, it forgets the overrun.
func (m *Machine) beginRetry(ended context.Context) {
	latest := m.overrun.Load()
	if latest == nil || latest.retry != nil {
		m.overrun.Store(nil)
		return
	}
	overrun := *latest
	overrun.retry = ended
	m.overrun.Store(&overrun)
}

func (m *Machine) overrunCount() int {
	if overrun := m.overrun.Load(); overrun != nil {
		return overrun.count
	}
	return 0
}

// recordOverrun counts the overrun of a snapshot of a state with stateBytes.
func (m *Machine) recordOverrun(application string, stateBytes int64) {
	maxPause := maxRetryDelay + pauseSlowdown*nominalSnapshotTime(stateBytes)
	m.overrun.Store(&snapshotOverrun{application: application, count: m.overrunCount() + 1, until: m.now().Add(maxPause)})
}

// overrunTimer returns a channel that fires when an entry must stop waiting, or nil if it must not. The wait would take
// nominalWait on a healthy node.
func (h *snapshotHold) overrunTimer(nominalWait time.Duration) <-chan time.Time {
	if h.delay+nominalWait <= maxPaceDelay || h.mainConsumer() == "" || h.machine.overrunCount() >= maxOverruns {
		return nil
	}
	return h.machine.after(maxPaceDelay - h.delay)
}

func (h *snapshotHold) cancelAsOverrun() {
	application := h.mainConsumer()
	h.machine.recordOverrun(application, h.stateBytes)
	h.end(session.Errorf(session.CodeOverloaded,
		"the application %s overwrites data faster than the free memory allows, so its writes are rejected until the "+
			"next snapshot is written; give the nodes more memory (limits.memory)", application))
}

// mainConsumer returns the application that has taken most memory since the snapshot began, if that is at least half
// of all that was taken; otherwise "".
func (h *snapshotHold) mainConsumer() (application string) {
	most := (h.pace.peakBytes - h.stateBytes) / 2
	for name, bytes := range h.takenBytes {
		if bytes > most {
			application, most = name, bytes
		}
	}
	return application
}

// occupiedBytes returns a number that grows by the memory that an application's transaction takes beside a snapshot.
func (s *state) occupiedBytes(a *appdb.Application) int64 {
	if len(s.holds) == 0 {
		return 0
	}
	return a.MemoryBytes() + s.retainedBytes()
}

// countTakenBytes follows a transaction, before which occupiedBytes has returned before.
func (s *state) countTakenBytes(a *appdb.Application, before int64) {
	taken := max(0, s.occupiedBytes(a)-before)
	for _, h := range s.holds {
		h.takenBytes[a.Settings().Name] += taken
	}
}
