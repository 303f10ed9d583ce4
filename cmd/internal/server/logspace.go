package server

import (
	"sync/atomic"

	"github.com/hydrastore/hydrastore/node"
)

// logSpace decides when the log is sampled. The reader of standard error may store the lines on the data directory's
// disk, where a caller could otherwise fill the reserve with them.
type logSpace struct {
	node atomic.Pointer[node.Node] // nil until it is open, which already logs
}

// check returns an error while that disk has little space.
func (s *logSpace) check() error {
	if n := s.node.Load(); n != nil {
		return n.CheckSpareSpace()
	}
	return nil
}
