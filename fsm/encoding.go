package fsm

import (
	"encoding/binary"
	"slices"
)

func appendUint64s(out []byte, values ...uint64) []byte {
	for _, v := range values {
		out = binary.LittleEndian.AppendUint64(out, v)
	}
	return out
}

// readUint64At returns the i-th integer that appendUint64s wrote. Missing bytes count as zeros.
func readUint64At(b []byte, i int) uint64 {
	var padded [8]byte
	copy(padded[:], b[min(8*i, len(b)):])
	return binary.LittleEndian.Uint64(padded[:])
}

// setFlag sets or clears a bit of flags.
func setFlag(flags *uint8, bit uint8, on bool) {
	if on {
		*flags |= bit
	} else {
		*flags &^= bit
	}
}

// bytesOrNil returns a copy of a hash, ID or address for a message, or nil if it is zero.
func bytesOrNil(h [16]byte) []byte {
	if h == ([16]byte{}) {
		return nil
	}
	return slices.Clone(h[:])
}
