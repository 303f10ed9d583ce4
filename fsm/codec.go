package fsm

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Each entity has one stored record in fsmpb, one encoder, one decoder that validates it, and one insert function.
// Snapshots and imports share all four. They differ in their bounds, and in how they number and deduplicate records.

// recordDecodeLimits are the maximum values accepted in a stored record. Imports have lower limits than snapshots, so
// that imported values can keep growing without making a later snapshot invalid.
type recordDecodeLimits struct {
	counter   uint64 // of versions, serials and session numbers
	createdMS int64  // of the creation time of a session
}

// snapshotBounds keep counters and sums of times from overflowing.
var snapshotBounds = recordDecodeLimits{counter: 1 << 62, createdMS: 2 * MaxClockMS}

// importDecodeLimits allow creation times slightly ahead of the clock: see policy.newSessionCreationMS.
func (s *state) importDecodeLimits() recordDecodeLimits {
	return recordDecodeLimits{counter: 1 << 60, createdMS: s.clock + time.Minute.Milliseconds()}
}

// storedRecordEncoder converts users and sessions to their stored records. The records alias the memory of the state,
// or of the snapshot, that the encoder reads.
type storedRecordEncoder struct {
	blob     func(mem.Ref) []byte
	user     func(slot uint32) *userRec
	policies [contract.MaxPolicies]string // names by index
	spaces   []*sessionPrefixGroup
	owners   []*sessionOwnerNode
}

// newStoredRecordEncoder returns an encoder that is valid until the state changes.
func (s *state) newStoredRecordEncoder() *storedRecordEncoder {
	e := &storedRecordEncoder{
		blob: s.arena.Get, user: s.users.recs.At, spaces: s.sessions.spaces, owners: s.sessions.nodes.all,
	}
	for i, p := range s.policies.all() {
		if p != nil {
			e.policies[i] = p.Name
		}
	}
	return e
}

func (e *storedRecordEncoder) userName(slot uint32) string { return string(e.blob(e.user(slot).name)) }

// encodeClusterConfig returns what all sessions share: policies in the order of their names, seal keys, limits and
// counters.
func (s *state) encodeClusterConfig() *fsmpb.BeginImport {
	c := &fsmpb.BeginImport{
		SealKeys: encodeSealKeys(s.seals.keys), LastSealKey: s.seals.last, Floor: s.users.floor, Version: s.version,
		Limits: &fsmpb.StoredLimits{
			MaxSessions: uint32(s.limits.MaxSessions), OnLimit: onLimits.encode(&s.limits.OnLimit), Version: s.limits.Version,
		},
	}
	for _, p := range s.policies.sorted() {
		c.Policies = append(c.Policies, &fsmpb.StoredPolicy{Policy: ReplacePolicyCommand(p.Policy), Version: p.Version})
	}
	return c
}

type decodedClusterConfig struct {
	policies []*policy
	seals    []SealKey // with their ids in this cluster
	limits   session.ClusterLimits
}

func (s *state) decodeClusterConfig(
	c *fsmpb.BeginImport, b recordDecodeLimits,
) (in decodedClusterConfig, err *session.Error) {
	if c == nil || max(c.Version, c.Floor) > b.counter {
		return in, errInvalidStoredRecord("version")
	}
	if in.policies, err = s.decodePolicies(c); err != nil {
		return in, err
	}
	if in.seals, err = s.decodeSealKeys(c); err != nil {
		return in, err
	}
	in.limits = session.ClusterLimits{
		MaxSessions: int(c.Limits.GetMaxSessions()), OnLimit: onLimits.decode(c.Limits.GetOnLimit()),
		Version: c.Limits.GetVersion(),
	}
	if contract.ValidateClusterLimits(in.limits) != nil || in.limits.Version > c.Version {
		return in, errInvalidStoredRecord("limits")
	}
	return in, nil
}

// decodeSealKeys returns the seal keys after an import: the imported ones, and as many of the existing ones as fit.
func (s *state) decodeSealKeys(c *fsmpb.BeginImport) (keys []SealKey, err *session.Error) {
	if len(c.SealKeys) > contract.MaxSealKeys || uint64(s.seals.last)+uint64(c.LastSealKey) > math.MaxUint32 {
		return nil, errClusterLimit("seal_keys")
	}
	keys = s.sealKeysWithoutAbortedImport()
	keys = keys[max(0, len(keys)+len(c.SealKeys)-contract.MaxSealKeys):]
	last := uint32(0)
	for _, m := range c.SealKeys {
		if m.Id <= last || m.Id > c.LastSealKey {
			return nil, errInvalidStoredRecord("seal_keys")
		}
		k, ok := decodeSealKey(m)
		if !ok {
			return nil, errInvalidStoredRecord("seal_keys")
		}
		last, k.ID = m.Id, s.seals.last+m.Id
		keys = append(keys, k)
	}
	return keys, nil
}

// installClusterConfig fills a state that has no policies, users or sessions.
func (s *state) installClusterConfig(c *fsmpb.BeginImport, in decodedClusterConfig) {
	for _, p := range in.policies {
		s.policies.add(p)
	}
	s.seals.keys, s.seals.last, s.limits = in.seals, s.seals.last+c.LastSealKey, in.limits
	s.users.floor, s.version = max(s.users.floor, c.Floor), max(s.version, c.Version)
}

func appendUint64s(out []byte, values ...uint64) []byte {
	for _, v := range values {
		out = binary.LittleEndian.AppendUint64(out, v)
	}
	return out
}

func boolToByte(set bool) byte {
	if set {
		return 1
	}
	return 0
}

// readUint64At returns the i-th integer that appendUint64s wrote. Missing bytes count as zeros.
func readUint64At(b []byte, i int) uint64 {
	var padded [8]byte
	copy(padded[:], b[min(8*i, len(b)):])
	return binary.LittleEndian.Uint64(padded[:])
}

// enumCodec maps the values of a domain type to a protobuf enum whose numbers start at 1. The first value is the
// default.
type enumCodec[D comparable, P ~int32] []D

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

// KeyFormatToProto converts a key format for a command. An unknown format becomes the native one.
func KeyFormatToProto(f session.KeyFormat) fsmpb.KeyFormat { return keyFormats.encode(&f) }

// bitmaskCodec maps a bitmask to lists of domain values and of protobuf enums, both sorted by name. It caches the
// lists, so that reads do not allocate. Callers must not modify them.
type bitmaskCodec[D, P comparable] struct {
	domain [64][]D
	proto  [64][]P
}

type enumBitMapping[D, P any] struct {
	bit    uint8
	domain D
	proto  P
}

var (
	roleSets = newBitmaskCodec([]enumBitMapping[session.Role, fsmpb.Role]{
		{roleAdmin, session.RoleAdmin, fsmpb.Role_ROLE_ADMIN},
		{roleBackup, session.RoleBackup, fsmpb.Role_ROLE_BACKUP},
		{roleHelpDesk, session.RoleHelpDesk, fsmpb.Role_ROLE_HELPDESK},
		{roleReadOnly, session.RoleReadOnly, fsmpb.Role_ROLE_READONLY},
		{roleService, session.RoleService, fsmpb.Role_ROLE_SERVICE},
		{roleUser, session.RoleUser, fsmpb.Role_ROLE_USER},
	})
	methodSets = newBitmaskCodec([]enumBitMapping[session.Method, fsmpb.Method]{
		{methodDelegation, session.MethodDelegation, fsmpb.Method_METHOD_DELEGATION},
		{methodDirectory, session.MethodDirectory, fsmpb.Method_METHOD_DIRECTORY},
		{methodOIDC, session.MethodOIDC, fsmpb.Method_METHOD_OIDC},
		{methodPassword, session.MethodPassword, fsmpb.Method_METHOD_PASSWORD},
		{methodService, session.MethodService, fsmpb.Method_METHOD_SERVICE},
	})
)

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

// RolesWithScope returns the roles that grant all of needed, for a command's caller. The result must not be modified.
func RolesWithScope(needed contract.Scope) []fsmpb.Role {
	var bits uint8
	for bit := uint8(1); int(bit) < len(roleSets.domain); bit <<= 1 {
		if contract.ScopesOfRoles(roleSets.domain[bit]).Has(needed) {
			bits |= bit
		}
	}
	return roleSets.proto[bits]
}

// RolesToProto converts roles for a command. It omits unknown ones.
func RolesToProto(roles []session.Role) *fsmpb.RoleList {
	return &fsmpb.RoleList{Roles: slices.Clone(roleSets.encode(roles))}
}
