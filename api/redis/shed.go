package redis

import (
	"errors"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/session"
)

// bytesPerRejection of a large command count as one rejection. That allows 12.5 MiB a second, so a single command of
// the default Config.MaxCommandBytes passes without a pause.
const bytesPerRejection = 64 << 10

// shedInput is what a connection has rejected since its last read. The zero value is nothing.
type shedInput struct {
	overloaded bool
	bytes      int // rejected for overload or for full buffers
}

// recordFrame counts a command that the parser has skipped for lack of memory.
func (s *shedInput) recordFrame(f resp.Frame) {
	if errors.Is(f.Rejected, resp.ErrBuffersFull) {
		s.bytes += f.Held + f.Skipped
	}
}

// recordFailure counts a command or transaction that has failed for overload.
func (s *shedInput) recordFailure(r request, err error) {
	if session.CodeOf(err) == session.CodeOverloaded {
		s.overloaded = true
		s.bytes += r.held
	}
}

// pauseIfShed leaves further commands unread for a moment if the application gets many or large rejections. The replies
// have been sent, so a client that backs off by itself notices nothing.
//
// Size counts only for a client that waits for its replies. One that multiplexes, such as ioredis, keeps its rate, so
// the pauses would add up in front of its logouts.
func (c *conn) pauseIfShed() {
	shed := c.shed
	c.shed = shedInput{}
	if shed == (shedInput{}) || c.app == nil || c.shouldStopBlocking() {
		return
	}
	if c.in.InCommand {
		c.pipelines = true
	}
	ctx := c.transport.raw.Context()
	switch {
	case shed.bytes >= bytesPerRejection && !c.pipelines:
		c.app.largeRejections.PauseN(ctx, shed.bytes/bytesPerRejection)
	case shed.overloaded:
		c.app.rejections.Pause(ctx)
	}
}
