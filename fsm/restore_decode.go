package fsm

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Limits on the number of fields in a snapshot record, at any depth. A field of two bytes can decode to a message of a
// hundred, so the size of a block alone does not bound the memory that a forged record takes.
const (
	// maxHeaderFields is the field limit of the snapshot header: three fields per stored lifetime of each policy, plus 25%
	// for everything else.
	maxHeaderFields = session.MaxPolicies * maxStoredLifetimes * 3 * 5 / 4
	// maxRecordFields is the field limit of all records but the header: four times the maximum element count of a Redis
	// key record, the largest of them.
	maxRecordFields = 4 * keyRecordBytes / keyspace.ElementCost
)

// unmarshalInto decodes a record for restore. It uses the standard decoder, which validates UTF-8.
func unmarshalInto[M any, P interface {
	*M
	proto.Message
}](record []byte, restore func(P) bool) bool {
	m := P(new(M))
	return isWithinProtoFieldLimit(record, m) && proto.UnmarshalOptions{Merge: true}.Unmarshal(record, m) == nil &&
		restore(m)
}

// recordDecoder decodes the bulk of a snapshot, users and sessions, without reflection and into reused messages. A
// message is valid until the next call.
//
// The vtprotobuf decoder accepts invalid UTF-8, so recordDecoder checks each string that is neither looked up nor
// validated later. Tests corrupt every string to find what is missing here.
type recordDecoder struct {
	snapshotUser    fsmpb.SnapshotUser
	storedUser      fsmpb.StoredUser
	snapshotSession fsmpb.SnapshotSession
	storedSession   fsmpb.StoredSession
}

func (d *recordDecoder) decodeUser(record []byte) (*fsmpb.SnapshotUser, bool) {
	m, u := &d.snapshotUser, &d.storedUser
	*m, *u = fsmpb.SnapshotUser{User: u}, fsmpb.StoredUser{}
	if !isWithinProtoFieldLimit(record, m) || m.UnmarshalVT(record) != nil {
		return nil, false
	}
	app := u.Account.GetApplication()
	return m, utf8.ValidString(u.Name) && utf8.ValidString(u.Account.GetPasswordHash()) &&
		allValid(u.Preferences, hasUTF8Name) && (app == nil || validateProtoMessage(app.ProtoReflect()) == nil)
}

func (d *recordDecoder) decodeSession(record []byte) (*fsmpb.SnapshotSession, bool) {
	m, s := &d.snapshotSession, &d.storedSession
	*m = fsmpb.SnapshotSession{Session: s}
	*s = fsmpb.StoredSession{KeyHash: s.KeyHash[:0], Id: s.Id[:0], Address: s.Address[:0], Attributes: s.Attributes[:0]}
	if !isWithinProtoFieldLimit(record, m) || m.UnmarshalVT(record) != nil {
		return nil, false
	}
	return m, utf8.ValidString(s.UserAgent) && utf8.ValidString(s.Value.GetPrefix()) && allValid(s.Attributes, hasUTF8Name)
}

func hasUTF8Name(a *fsmpb.Attribute) bool { return utf8.ValidString(a.Name) }

// isWithinProtoFieldLimit reports whether a record of m's type has few enough fields to be decoded. It does not scan a
// record that is too short to exceed the limit.
func isWithinProtoFieldLimit(record []byte, m proto.Message) bool {
	limit := maxRecordFields
	if _, isHeader := m.(*fsmpb.SnapshotHeader); isHeader {
		limit = maxHeaderFields
	}
	return len(record) <= limit || remainingProtoFieldBudget(record, m.ProtoReflect().Descriptor(), limit) >= 0
}

// remainingProtoFieldBudget subtracts the fields of an encoded message from budget. Each byte of a packed list counts
// as a field. The result is negative if the budget is exceeded or the message is malformed.
func remainingProtoFieldBudget(data []byte, message protoreflect.MessageDescriptor, budget int) int {
	for ; len(data) > 0 && budget >= 0; budget-- {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return -1
		}
		if f := message.Fields().ByNumber(number); f != nil && wireType == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(data)
			payload, _ := protowire.ConsumeBytes(data[tagSize:])
			switch {
			case f.Message() != nil:
				budget = remainingProtoFieldBudget(payload, f.Message(), budget)
			case f.IsPacked():
				budget -= len(payload)
			}
		}
		data = data[size:]
	}
	return budget
}
