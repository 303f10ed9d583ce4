package lazyconn

import (
	"sync"
	"time"
)

// delayedReadReleaser releases delayed one-byte reads. All connections of a listener share one sweeper and its timer.
//
// Nearly all of these reads are canceled earlier, so entries are not removed individually: each sweep visits those
// added before the previous sweep, and most need no action.
type delayedReadReleaser struct {
	timer *time.Timer

	mu         sync.Mutex
	young, old []delayedOneByteRead // young holds the reads added since the last sweep, old those added before it
	running    bool                 // the timer is set
}

// delayedOneByteRead identifies a one-byte read.
type delayedOneByteRead struct {
	conn   *Conn
	number uint64
}

func newDelayedReadReleaser() *delayedReadReleaser {
	s := &delayedReadReleaser{}
	s.timer = time.AfterFunc(time.Hour, s.releaseDueReads)
	s.timer.Stop()
	return s
}

func (s *delayedReadReleaser) scheduleRelease(c *Conn, readSeq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.young = append(s.young, delayedOneByteRead{c, readSeq})
	if !s.running {
		s.running = true
		s.timer.Reset(ReadDelay)
	}
}

func (s *delayedReadReleaser) releaseDueReads() {
	s.mu.Lock()
	due := s.old
	s.old, s.young = s.young, nil
	s.mu.Unlock()
	for _, read := range due {
		read.conn.reads.mu.Lock()
		read.conn.releaseDelayedReadsLocked(read.number)
		read.conn.reads.mu.Unlock()
	}
	clear(due) // do not retain closed connections
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.young == nil {
		s.young = due[:0]
	}
	if s.running = len(s.old)+len(s.young) > 0; s.running {
		s.timer.Reset(ReadDelay)
	}
}
