package fsm

import (
	"encoding/binary"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
)

// optionalFields are rarely used session fields, stored in the arena.
type optionalFields struct {
	idleMS, windowMS int64   // set if the flag sessionIdleOverride is; idleMS 0 = no idle timeout
	activityMS       int64   // set if the flag sessionTickled is: the time of the last user activity
	node             uint32  // with sessionNodeLocal: the owner's index in nodes
	relations        mem.Ref // with sessionHasRelations: its relations

	// If the flag sessionInApplication is set: the name of the Redis key, which aliases the arena; its value, which is
	// freed with the session; and the group that has its application and database.
	name     []byte
	value    mem.Ref
	group    appdb.GroupID
	accessMS int64 // see appdb.Session

	device deviceFields // with sessionNeedsDevice
}

func (ss *sessionTable) optionalFieldsOf(r *sessionRec) optionalFields {
	return parseOptionalFields(ss.arena.Get(r.optional))
}

// appendTo encodes the fields that a session with these flags needs. References have a fixed size, because they differ
// between nodes and the accounted bytes must not.
func (x optionalFields) appendTo(b []byte, flags uint8) []byte {
	b = appendUint64s(b, uint64(x.group)<<32|uint64(x.value))
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(x.idleMS)), uint64(x.windowMS))
	b = binary.AppendUvarint(b, uint64(x.accessMS))
	b = append(binary.AppendUvarint(b, uint64(len(x.name))), x.name...)
	if flags&flagsWithOptionalFields&^(sessionInApplication|sessionIdleOverride) != 0 {
		b = appendUint64s(b, uint64(x.activityMS), uint64(x.relations)<<32|uint64(x.node))
	}
	if flags&sessionNeedsDevice != 0 {
		b = x.device.appendTo(b)
	}
	return b
}

func parseOptionalFields(b []byte) (x optionalFields) {
	if len(b) == 0 {
		return x
	}
	x.value, x.group = mem.Ref(binary.LittleEndian.Uint32(b)), appdb.GroupID(binary.LittleEndian.Uint32(b[4:]))
	idle, idleBytes := binary.Uvarint(b[8:])
	window, windowBytes := binary.Uvarint(b[8+idleBytes:])
	x.idleMS, x.windowMS = int64(idle), int64(window)
	b = b[8+idleBytes+windowBytes:]
	access, accessBytes := binary.Uvarint(b)
	x.accessMS, b = int64(access), b[accessBytes:]
	nameLength, lengthBytes := binary.Uvarint(b)
	b = b[lengthBytes:]
	x.name, b = b[:nameLength:nameLength], b[nameLength:]
	if len(b) > 0 {
		x.activityMS = int64(binary.LittleEndian.Uint64(b))
		x.node, x.relations = binary.LittleEndian.Uint32(b[8:]), mem.Ref(binary.LittleEndian.Uint32(b[12:]))
		x.device = parseDeviceFields(b[16:])
	}
	return x
}

// setOptionalFields stores x in the record if the record's flags require optional fields. A change of a stored
// session's flags needs setFlagsAndOptionalFields, which keeps the accounted bytes right.
func (ss *sessionTable) setOptionalFields(r *sessionRec, x optionalFields) {
	var encoded []byte
	if r.flags&flagsWithOptionalFields != 0 {
		encoded = x.appendTo(make([]byte, 0, 128), r.flags)
	}
	ss.arena.Free(r.optional)
	r.optional = ss.arena.Put(encoded)
}

// setFlagsAndOptionalFields is setOptionalFields for a stored session whose flags change, too.
func (ss *sessionTable) setFlagsAndOptionalFields(r *sessionRec, flags uint8, x optionalFields) {
	ss.adjustTickleReserve(r, -1)
	r.flags = flags
	ss.setOptionalFields(r, x)
	ss.adjustTickleReserve(r, 1)
}

// optionalFieldsGrowth returns the bytes that setFlagsAndOptionalFields would add. flags must require optional fields.
func (ss *sessionTable) optionalFieldsGrowth(r *sessionRec, flags uint8, x optionalFields) int64 {
	bytes := mem.BlobSize(len(x.appendTo(make([]byte, 0, 128), flags)))
	if r.optional != 0 {
		bytes -= mem.BlobSize(len(ss.arena.Get(r.optional)))
	}
	return bytes
}
