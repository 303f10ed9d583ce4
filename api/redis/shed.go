package redis

import (
	"errors"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/session"
)

// shedInput is what a connection has rejected for overload or for full buffers since its last read. The zero value is
// nothing.
type shedInput struct{ commands, bytes int }

func (s *shedInput) add(bytes int) {
	s.commands++
	s.bytes += bytes
}

// recordFrame counts a command that the parser has skipped for lack of memory.
func (s *shedInput) recordFrame(f resp.Frame) {
	if errors.Is(f.Rejected, resp.ErrBuffersFull) {
		s.add(f.Held + f.Skipped)
	}
}

// recordFailure counts a command or transaction that has failed for overload.
func (s *shedInput) recordFailure(r request, err error) {
	if session.CodeOf(err) == session.CodeOverloaded {
		s.add(r.held)
	}
}

// pauseIfShed leaves further commands unread for a moment if the application gets many or large rejections. The replies
// have been sent, so a client that backs off by itself notices nothing.
func (c *conn) pauseIfShed() {
	if c.shed.commands > 0 && c.app != nil && !c.shouldStopBlocking() {
		c.app.rejections.PauseForInput(c.transport.raw.Context(), c.shed.bytes)
	}
	c.shed = shedInput{}
}
