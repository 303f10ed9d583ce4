package fsm

import (
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// PauseDuration is how long a PauseApplication lasts, from the time at which a node applies it.
const PauseDuration = time.Second

// pauses holds the applications that a node has asked to pause. They are not part of the state. They end by this node's
// clock, because the replicated one can stand still while the only writer is paused.
type pauses struct {
	mu    sync.Mutex
	until map[string]time.Time // by application
}

// IsPaused reports whether a PauseApplication lasts. The node must then not send the application's writes, other than
// deletions. It does not take the state's lock.
func (m *Machine) IsPaused(application string) bool {
	m.pauses.mu.Lock()
	defer m.pauses.mu.Unlock()
	until, found := m.pauses.until[application]
	if found && !m.now().Before(until) {
		delete(m.pauses.until, application)
		return false
	}
	return found
}

func (m *Machine) beginPauses(applications []string) {
	for _, application := range applications {
		m.pauses.mu.Lock()
		m.pauses.until[application] = m.now().Add(PauseDuration)
		m.pauses.mu.Unlock()
	}
}

func (s *state) pauseApplication(c *fsmpb.PauseApplication) *session.Error {
	if s.applications.Find(c.Application) == nil {
		return contract.ErrNoSuchApplication()
	}
	s.effects.paused = append(s.effects.paused, c.Application)
	return nil
}
