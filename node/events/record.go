package events

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// kinds are what followers are told. Their places are those in records, which stay in memory.
func kinds() []fsm.EventKind {
	return []fsm.EventKind{
		fsm.EventLogin, fsm.EventLoginRepeated, fsm.EventKeyRotated, fsm.EventReauthenticated, fsm.EventSessionEnded,
		fsm.EventUserSessionsRevoked, fsm.EventUserCreated, fsm.EventUserChanged, fsm.EventUserDeleted,
		fsm.EventLoginAfterRevoke,
	}
}

// What a record's flags say.
const (
	flagPermanent = 1 << iota
	flagDisabled
	flagSession
	flagAddress
)

// recordHead is the length of a record, which stands before it.
const recordHead = 2

// texts are the fields of variable length, in the order of the record.
func texts(e *session.Event) [6]*string {
	return [...]*string{&e.User, &e.FormerUser, &e.Policy, &e.Application, &e.UserAgent, &e.Method}
}

// mostBytes is more than any record of e takes.
func mostBytes(e *session.Event) int {
	const others = 128 // numbers, ids, the address, and the lengths of texts
	n := others
	for _, text := range texts(e) {
		n += len(*text)
	}
	return n
}

// record is an event with its place and time, as a Buffer keeps it: about 60 bytes, or 150 with a browser's name.
func appendRecord(out []byte, kind byte, cause fsm.Cause, p Place, timeMS int64, e *session.Event) []byte {
	begin := len(out)
	var flags byte
	if e.Permanent {
		flags |= flagPermanent
	}
	if e.Disabled {
		flags |= flagDisabled
	}
	id := e.Session
	if !e.Except.IsZero() {
		id = e.Except
	}
	if !id.IsZero() {
		flags |= flagSession
	}
	if e.ClientAddress.IsValid() {
		flags |= flagAddress
	}
	out = append(out, 0, 0, kind, byte(cause), flags)
	out = binary.AppendUvarint(out, p.Index)
	out = binary.AppendUvarint(out, uint64(p.Position))
	out = binary.AppendUvarint(out, uint64(timeMS))
	out = binary.AppendUvarint(out, e.Number)
	if flags&flagSession != 0 {
		out = append(out, id[:]...)
	}
	if flags&flagAddress != 0 {
		address := e.ClientAddress.As16()
		out = append(out, address[:]...)
	}
	for _, text := range texts(e) {
		out = append(binary.AppendUvarint(out, uint64(len(*text))), *text...)
	}
	binary.LittleEndian.PutUint16(out[begin:], uint16(len(out)-begin))
	return out
}

// cut takes the first record off data, which has one.
func cut(data []byte) (record, rest []byte) {
	n := binary.LittleEndian.Uint16(data)
	return data[recordHead:n], data[n:]
}

// fields reads a record that appendRecord has written.
type fields []byte

func (f *fields) byte() byte { return f.take(1)[0] }

func (f *fields) uint() uint64 {
	v, n := binary.Uvarint(*f)
	*f = (*f)[n:]
	return v
}

func (f *fields) take(n int) []byte {
	b := (*f)[:n]
	*f = (*f)[n:]
	return b
}

func (f *fields) place() Place { return Place{Index: f.uint(), Position: uint32(f.uint())} }

// placeOf reads a record's place alone.
func placeOf(record []byte) Place {
	const before = 3 // kind, cause, flags
	f := fields(record[before:])
	return f.place()
}

// decode makes an event of a record.
func decode(record []byte) (e session.Event, at Place) {
	f := fields(record)
	kind, cause, flags := f.byte(), fsm.Cause(f.byte()), f.byte()
	at = f.place()
	e.Kind, e.Time = session.EventKind(kinds()[kind]), time.UnixMilli(int64(f.uint())).UTC()
	e.Number, e.Permanent, e.Disabled = f.uint(), flags&flagPermanent != 0, flags&flagDisabled != 0
	if cause != 0 {
		e.Cause = cause.String()
	}
	if flags&flagSession != 0 {
		id := session.ID(f.take(len(e.Session)))
		if e.Kind == session.EventUserSessionsRevoked {
			e.Except = id
		} else {
			e.Session = id
		}
	}
	if flags&flagAddress != 0 {
		e.ClientAddress = netip.AddrFrom16([16]byte(f.take(16))).Unmap()
	}
	for _, text := range texts(&e) {
		*text = string(f.take(int(f.uint())))
	}
	return e, at
}

// describe gives what followers are told of an event; kind is its place among kinds, -1 for
// what they are not told.
func describe(e *fsm.Event) (out session.Event, kind int) {
	if kind = slices.Index(kinds(), e.Kind); kind < 0 {
		return out, kind
	}
	out = Describe(e)
	return out, kind
}

// Describe gives what followers are told of an event of the state machine. Kind, time and id are the caller's.
func Describe(e *fsm.Event) session.Event {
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
