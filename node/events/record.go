package events

import (
	"net/netip"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/nodepb"
	"github.com/hydrastore/hydrastore/session"
)

// subscribableEventKinds lists the events that subscribers receive. Records store the index into this list; they are
// never persisted.
func subscribableEventKinds() []fsm.EventKind {
	return []fsm.EventKind{
		fsm.EventLogin, fsm.EventLoginRepeated, fsm.EventKeyRotated, fsm.EventReauthenticated, fsm.EventSessionEnded,
		fsm.EventUserSessionsRevoked, fsm.EventUserCreated, fsm.EventUserChanged, fsm.EventUserDeleted,
		fsm.EventLoginAfterRevoke, fsm.EventWriteSuppressed,
	}
}

// newEventRecord returns the form in which a Buffer stores e: about 60 bytes, or 150 with a user agent. The record
// refers to the ids in e and to scratch, so that the goroutine that applies the log does not allocate.
func newEventRecord(
	kind int, cause fsm.SessionEndCause, p Offset, timeMS int64, e *session.Event, scratch []byte,
) nodepb.Event {
	address, _ := e.ClientAddress.Unmap().AppendBinary(scratch[:0]) // cannot fail
	return nodepb.Event{
		Index: p.Index, Position: p.Position, Kind: uint32(kind), Cause: uint32(cause), TimeMs: timeMS,
		User: e.User, FormerUser: e.FormerUser, SessionId: idBytes(&e.Session), ExceptSessionId: idBytes(&e.Except),
		Number: e.Number, Policy: e.Policy, Application: e.Application, Address: address,
		UserAgent: e.UserAgent, Method: e.Method, Permanent: e.Permanent, Disabled: e.Disabled,
	}
}

func idBytes(id *session.ID) []byte {
	if id.IsZero() {
		return nil
	}
	return id[:]
}

// decodeEventRecord reads the first length-prefixed record of a block and returns the bytes that follow it.
func decodeEventRecord(data []byte) (e session.Event, at Offset, rest []byte) {
	encoded, n := protowire.ConsumeBytes(data)
	var r nodepb.Event
	_ = r.UnmarshalVT(encoded) // cannot fail: Buffer.add wrote it
	e = session.Event{
		Kind: session.EventKind(subscribableEventKinds()[r.Kind]), Time: time.UnixMilli(r.TimeMs).UTC(), User: r.User,
		FormerUser: r.FormerUser, Number: r.Number, Policy: r.Policy, Application: r.Application, UserAgent: r.UserAgent,
		Method: r.Method, Permanent: r.Permanent, Disabled: r.Disabled,
	}
	copy(e.Session[:], r.SessionId)
	copy(e.Except[:], r.ExceptSessionId)
	e.ClientAddress, _ = netip.AddrFromSlice(r.Address)
	if r.Cause != 0 {
		e.Cause = fsm.SessionEndCause(r.Cause).String()
	}
	return e, Offset{r.Index, r.Position}, data[n:]
}

// ToPublicEvent converts a state machine event to its public form. The caller sets the kind, time and id.
func ToPublicEvent(e *fsm.Event) session.Event {
	out := session.Event{
		User: e.User, Session: e.Session, Number: e.Number, Policy: e.Policy, Application: e.Application,
		ClientAddress: e.Address, UserAgent: e.UserAgent, Method: e.Method, Permanent: e.Permanent,
	}
	if e.Kind == fsm.EventUserSessionsRevoked {
		out.Session, out.Except = session.ID{}, e.Session
	}
	if e.UserAfter != nil {
		out.Disabled = e.UserAfter.Disabled
		if e.UserBefore != nil && e.UserBefore.Name != e.UserAfter.Name {
			out.FormerUser = e.UserBefore.Name
		}
	}
	return out
}
