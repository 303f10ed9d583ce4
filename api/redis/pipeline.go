package redis

import "time"

// The protocol does not mark the end of a pipeline. A node sees only parts: the input up to a point where it runs out
// after a complete command. Clients split a pipeline only when a buffer is full. So two short parts belong to different
// pipelines, and a long part may belong to the same one as both of its neighbours.

const (
	// longPartBytes is below the 6,000 bytes at which redis-py 8.2.1 splits a pipeline between two commands.
	longPartBytes = 4 << 10
	// longPartBytesOfSeveral applies to a part with several requests, which a TCP segment or a TLS record can end by
	// chance. The first records of Go's crypto/tls have about 1,200 bytes.
	longPartBytesOfSeveral = 1 << 10
)

// pipeline is what a connection knows about its client's current pipeline. The zero value is a new connection's.
type pipeline struct {
	current, previous pipelinePart
}

// pipelinePart describes a part, as far as it has been received.
type pipelinePart struct {
	bytes    int
	requests int // a transaction counts as one
	writes   int // that have taken effect, or still may

	// These include the earlier parts of the same pipeline, once the part has ended.
	loadingAt      time.Time // of the last LOADING; zero = none
	failedSwitches switchKinds
}

func (p pipelinePart) isLong() bool {
	return p.bytes >= longPartBytes || (p.requests > 1 && p.bytes >= longPartBytesOfSeveral)
}

// add counts a valid request that is not queued in MULTI.
func (p *pipeline) add(r *request) {
	if r.command.name != "multi" {
		p.current.requests++
	}
	r.countsAsWrite = r.command.mayWrite()
	if r.countsAsWrite {
		p.current.writes++
	}
}

// mayBeSplit reports whether the current part may be only a part of its pipeline.
func (p *pipeline) mayBeSplit() bool { return p.current.isLong() || p.previous.isLong() }

// endPart is called once the input has run out, and all its commands have their replies.
func (p *pipeline) endPart() {
	ended := p.current
	if ended.bytes == 0 {
		return
	}
	if p.mayBeSplit() {
		ended.loadingAt = p.previous.loadingAt // a split pipeline gets no further one
		ended.failedSwitches |= p.previous.failedSwitches
	}
	p.previous = ended
	p.current = pipelinePart{}
}

func (c *conn) hasUnparsedInput() bool {
	return c.in.InCommand || c.in.In.Buffered() > 0 || c.transport.ahead.Len() > 0
}
