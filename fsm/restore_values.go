package fsm

import (
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// value takes what an application keeps in a session, if it is one's, and where.
func (b *builder) value(f *fields, r *sessionRec) (in space, value []byte) {
	if !r.ofApplication() {
		return in, nil
	}
	account := uint32(f.fixed(4))
	in.database = f.byte()
	in.prefix = string(f.bytes(session.MaxPrefixBytes))
	value = f.long(maxValueBlob)
	in.of = b.s.users.applications[account+1] // ordinal to slot
	f.bad = f.bad || in.of == nil || in.database >= keyspace.Databases || !utf8.ValidString(in.prefix) ||
		!validValue(value) || r.attributesVersion > b.s.version
	return in, value
}
