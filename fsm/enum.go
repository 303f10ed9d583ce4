package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// enum maps the values of a domain type to a protobuf enum whose numbers start at 1. The first value is the default.
type enum[D comparable, P ~int32] []D

var (
	attributesWriters = enum[session.AttributesWriter, fsmpb.AttributesWriter]{
		session.WriteByService, session.WriteByBearer,
	}
	addressBindings = enum[session.AddressBinding, fsmpb.AddressBinding]{
		session.BindOff, session.BindLog, session.BindStrict,
	}
	deviceBindings = enum[session.DeviceBinding, fsmpb.DeviceBinding]{
		session.DeviceOff, session.DeviceOffer, session.DeviceRequire,
	}
	keyFormats = enum[session.KeyFormat, fsmpb.KeyFormat]{
		session.KeyNative, session.KeyHex32, session.KeyHex64, session.KeyAlnum25, session.KeyWS,
	}
	onLimits = enum[session.OnLimit, fsmpb.OnLimit]{session.OnLimitRefuse, session.OnLimitOldest, session.OnLimitIdle}
)

// encode returns the number of a value; that of the default for an unknown one, and 0 (unspecified) for nil.
func (e enum[D, P]) encode(value *D) P {
	if value == nil {
		return 0
	}
	return P(max(0, slices.Index(e, *value)) + 1)
}

// decode returns the default for 0, and the zero value for an unknown number.
func (e enum[D, P]) decode(number P) (value D) {
	if number < 0 || int(number) > len(e) {
		return value
	}
	return e[max(0, number-1)]
}

// merge stores the value of a number. 0 keeps a value that is already set. It returns false for an unknown number.
func (e enum[D, P]) merge(to *D, number P) bool {
	var zero D
	if number != 0 || *to == zero {
		*to = e.decode(number)
	}
	return *to != zero
}

// KeyFormatToProto converts a key format for a command. An unknown format becomes the native one.
func KeyFormatToProto(f session.KeyFormat) fsmpb.KeyFormat { return keyFormats.encode(&f) }

// flagSet maps a bitmask to lists of domain values and of protobuf enums, both sorted by name. It caches the lists, so
// that reads do not allocate. Callers must not modify them.
type flagSet[D, P comparable] struct {
	domain [16][]D
	proto  [16][]P
}

type flagValue[D, P any] struct {
	bit    uint8
	domain D
	proto  P
}

var (
	roleSets = newFlagSet([]flagValue[session.Role, fsmpb.Role]{
		{roleAdmin, session.RoleAdmin, fsmpb.Role_ROLE_ADMIN},
		{roleService, session.RoleService, fsmpb.Role_ROLE_SERVICE},
		{roleUser, session.RoleUser, fsmpb.Role_ROLE_USER},
	})
	methodSets = newFlagSet([]flagValue[session.Method, fsmpb.Method]{
		{methodDelegation, session.MethodDelegation, fsmpb.Method_METHOD_DELEGATION},
		{methodDirectory, session.MethodDirectory, fsmpb.Method_METHOD_DIRECTORY},
		{methodPassword, session.MethodPassword, fsmpb.Method_METHOD_PASSWORD},
		{methodService, session.MethodService, fsmpb.Method_METHOD_SERVICE},
	})
)

func newFlagSet[D, P comparable](values []flagValue[D, P]) *flagSet[D, P] {
	f := &flagSet[D, P]{}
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

// bitmask returns the bits of the known values, and whether all values are known.
func bitmask[T comparable](lists *[16][]T, values []T) (bits uint8, known bool) {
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

func (f *flagSet[D, P]) bits(values []P) (bits uint8, known bool) { return bitmask(&f.proto, values) }

func (f *flagSet[D, P]) encode(values []D) []P {
	bits, _ := bitmask(&f.domain, values)
	return f.proto[bits]
}

func (f *flagSet[D, P]) decode(values []P) []D {
	bits, _ := f.bits(values)
	return f.domain[bits]
}

// RolesToProto converts roles for a command. It omits unknown ones.
func RolesToProto(roles []session.Role) *fsmpb.RoleList {
	return &fsmpb.RoleList{Roles: slices.Clone(roleSets.encode(roles))}
}
