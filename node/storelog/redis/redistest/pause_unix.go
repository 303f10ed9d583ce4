//go:build integration && unix

package redistest

import (
	"errors"
	"os"
	"syscall"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// Pause suspends the server: it neither replies nor closes connections until Continue.
func (s *Server) Pause() error { return s.withProcess(testutil.Pause) }

// Continue resumes a paused server.
func (s *Server) Continue() error {
	return s.withProcess(func(p *os.Process) error { return p.Signal(syscall.SIGCONT) })
}

func (s *Server) withProcess(do func(*os.Process) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.process == nil {
		return errors.New("the server is not running")
	}
	return do(s.process.Process)
}
