package importer

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"time"
)

// value is a session as either side has it.
type value struct {
	kind   kind
	text   string
	fields map[string]string // of a hash
	end    time.Time         // the zero time = never by itself
	digest uint64            // of all but the end, see digestOf
}

type kind uint8

const (
	nothing kind = iota
	text
	hash
	other
)

func (v *value) size() int {
	n := len(v.text)
	for name, field := range v.fields {
		n += len(name) + len(field)
	}
	return n
}

// digestOf hashes the type and content of a value.
func digestOf(v *value) uint64 {
	h := sha256.New()
	h.Write([]byte{byte(v.kind)})
	h.Write([]byte(v.text))
	for _, name := range slices.Sorted(maps.Keys(v.fields)) {
		field := []byte(v.fields[name])
		var sizes [8]byte
		binary.BigEndian.PutUint32(sizes[:], uint32(len(name)))
		binary.BigEndian.PutUint32(sizes[4:], uint32(len(field)))
		h.Write(sizes[:])
		h.Write([]byte(name))
		h.Write(field)
	}
	return binary.BigEndian.Uint64(h.Sum(nil))
}
