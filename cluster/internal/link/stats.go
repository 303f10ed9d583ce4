package link

import "sync/atomic"

// Stats holds counters since Open and current gauges.
type Stats struct {
	BytesRead, BytesWritten uint64 // on the wire, including TLS, handshakes and Raft streams
	CallsSent               uint64 // calls started by this node
	CallsUnreachable        uint64 // sent calls that were definitely not executed
	CallsUnknown            uint64 // sent calls with an unknown outcome
	CallsServed             uint64 // handlers started
	CallsRejected           uint64 // requests rejected without execution
	Dials, DialErrors       uint64 // attempts, and failed attempts
	HandshakesRejected      uint64 // inbound connections that failed the handshake
	Connections             int64  // currently open, in both directions
	CallsInFlight           int64  // outbound calls currently pending
	HandlersRunning         int64  // handlers currently running
}

// statsCounters backs Stats.
type statsCounters struct {
	bytesRead, bytesWritten                    atomic.Uint64
	callsSent, callsUnreachable, callsUnknown  atomic.Uint64
	callsServed, callsRejected                 atomic.Uint64
	dials, dialErrors, handshakesRejected      atomic.Uint64
	connections, callsInFlight, handlersActive atomic.Int64
}

// Stats returns a snapshot; the values are read one after another, not atomically together.
func (l *Link) Stats() Stats {
	n := &l.counters
	return Stats{
		BytesRead:          n.bytesRead.Load(),
		BytesWritten:       n.bytesWritten.Load(),
		CallsSent:          n.callsSent.Load(),
		CallsUnreachable:   n.callsUnreachable.Load(),
		CallsUnknown:       n.callsUnknown.Load(),
		CallsServed:        n.callsServed.Load(),
		CallsRejected:      n.callsRejected.Load(),
		Dials:              n.dials.Load(),
		DialErrors:         n.dialErrors.Load(),
		HandshakesRejected: n.handshakesRejected.Load(),
		Connections:        n.connections.Load(),
		CallsInFlight:      n.callsInFlight.Load(),
		HandlersRunning:    n.handlersActive.Load(),
	}
}
