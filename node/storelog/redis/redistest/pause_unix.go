//go:build unix

package redistest

import (
	"errors"
	"os"
	"syscall"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// Pause makes the server silent: it neither answers nor closes connections until Continue.
func (s *Server) Pause() error { return s.running(testutil.Pause) }

// Continue is Pause undone.
func (s *Server) Continue() error {
	return s.running(func(p *os.Process) error { return p.Signal(syscall.SIGCONT) })
}

func (s *Server) running(do func(*os.Process) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.process == nil {
		return errors.New("the server does not run")
	}
	return do(s.process.Process)
}
