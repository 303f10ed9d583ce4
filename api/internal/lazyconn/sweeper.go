package lazyconn

import (
	"sync"
	"time"
)

// sweeper lets reads of one byte begin after a while. All connections of a listener share it and its only timer.
//
// Nearly all of these reads end before. So nobody takes them out: each sweep looks at those of the time before the last
// sweep, and most need nothing any more.
type sweeper struct {
	timer *time.Timer

	mu         sync.Mutex
	young, old []single // since the last sweep, and before it
	running    bool     // the timer is set
}

// single is a read of one byte.
type single struct {
	conn   *Conn
	number uint64
}

func newSweeper() *sweeper {
	s := &sweeper{}
	s.timer = time.AfterFunc(time.Hour, s.sweep)
	s.timer.Stop()
	return s
}

func (s *sweeper) add(c *Conn, number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.young = append(s.young, single{c, number})
	if !s.running {
		s.running = true
		s.timer.Reset(Patience)
	}
}

func (s *sweeper) sweep() {
	s.mu.Lock()
	due := s.old
	s.old, s.young = s.young, nil
	s.mu.Unlock()
	for _, read := range due {
		read.conn.reads.mu.Lock()
		read.conn.resumeLocked(read.number)
		read.conn.reads.mu.Unlock()
	}
	clear(due) // it shall not keep closed connections
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.young == nil {
		s.young = due[:0]
	}
	if s.running = len(s.old)+len(s.young) > 0; s.running {
		s.timer.Reset(Patience)
	}
}
