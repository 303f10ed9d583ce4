package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// enumCodec maps the values of a domain type to a protobuf enum whose numbers start at 1. The first value is the
// default.
type enumCodec[D comparable, P ~int32] []D

// encode returns the number of a value; that of the default for an unknown one, and 0 (unspecified) for nil.
func (e enumCodec[D, P]) encode(value *D) P {
	if value == nil {
		return 0
	}
	return P(max(0, slices.Index(e, *value)) + 1)
}

// decode returns the default for 0, and the zero value for an unknown number.
func (e enumCodec[D, P]) decode(number P) (value D) {
	if number < 0 || int(number) > len(e) {
		return value
	}
	return e[max(0, number-1)]
}

// decodeInto stores the value of a number. 0 keeps a value that is already set. It returns false for an unknown number.
func (e enumCodec[D, P]) decodeInto(to *D, number P) bool {
	var zero D
	if number != 0 || *to == zero {
		*to = e.decode(number)
	}
	return *to != zero
}

var (
	attributesWriters = enumCodec[session.AttributesWriter, fsmpb.AttributesWriter]{
		session.WriteByService, session.WriteByBearer,
	}
	addressBindings = enumCodec[session.AddressBinding, fsmpb.AddressBinding]{
		session.BindOff, session.BindLog, session.BindStrict,
	}
	deviceBindings = enumCodec[session.DeviceBinding, fsmpb.DeviceBinding]{
		session.DeviceOff, session.DeviceOffer, session.DeviceRequire,
	}
	keyFormats = enumCodec[session.KeyFormat, fsmpb.KeyFormat]{
		session.KeyNative, session.KeyHex32, session.KeyHex64, session.KeyAlnum25, session.KeyWS,
	}
	onLimits = enumCodec[session.OnLimit, fsmpb.OnLimit]{session.OnLimitReject, session.OnLimitOldest, session.OnLimitIdle}
)

// KeyFormatToProto converts a key format for a command. An unknown format becomes the native one.
func KeyFormatToProto(f session.KeyFormat) fsmpb.KeyFormat { return keyFormats.encode(&f) }

// bitmaskCodec maps a bitmask to lists of domain values and of protobuf enums, both sorted by name. It caches the
// lists, so that reads do not allocate. Callers must not modify them.
type bitmaskCodec[D, P comparable] struct {
	domain [64][]D
	proto  [64][]P
}

func (f *bitmaskCodec[D, P]) toBitmask(values []P) (bits uint8, known bool) {
	return bitmaskOf(&f.proto, values)
}

func (f *bitmaskCodec[D, P]) encode(values []D) []P {
	bits, _ := bitmaskOf(&f.domain, values)
	return f.proto[bits]
}

func (f *bitmaskCodec[D, P]) decode(values []P) []D {
	bits, _ := f.toBitmask(values)
	return f.domain[bits]
}

type enumBitMapping[D, P any] struct {
	bit    uint8
	domain D
	proto  P
}

func newBitmaskCodec[D, P comparable](values []enumBitMapping[D, P]) *bitmaskCodec[D, P] {
	f := &bitmaskCodec[D, P]{}
	for bits := range uint8(len(f.domain)) {
		for _, v := range values {
			if bits&v.bit != 0 {
				f.domain[bits] = slices.Clip(append(f.domain[bits], v.domain))
				f.proto[bits] = slices.Clip(append(f.proto[bits], v.proto))
			}
		}
	}
	return f
}

// bitmaskOf returns the bits of the known values, and whether all values are known.
func bitmaskOf[T comparable](lists *[64][]T, values []T) (bits uint8, known bool) {
	count := 0
	for bit := uint8(1); int(bit) < len(lists); bit <<= 1 {
		for _, v := range values {
			if len(lists[bit]) > 0 && lists[bit][0] == v {
				bits, count = bits|bit, count+1
			}
		}
	}
	return bits, count == len(values)
}
