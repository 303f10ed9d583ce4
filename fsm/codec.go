package fsm

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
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
var snapshotBounds = recordDecodeLimits{counter: check.MaxCounter, createdMS: 2 * MaxClockMS}

// importDecodeLimits allow creation times slightly ahead of the clock: see policy.newSessionCreationMS.
func (s *state) importDecodeLimits() recordDecodeLimits {
	return recordDecodeLimits{counter: 1 << 60, createdMS: s.ClockMS + time.Minute.Milliseconds()}
}

// storedRecordEncoder converts users and sessions to their stored records. The records alias the memory of the state,
// or of the snapshot, that the encoder reads.
type storedRecordEncoder struct {
	blob     func(mem.Ref) []byte
	user     func(slot userSlot) *userRec
	policies [contract.MaxPolicies]string // names by index
	groups   appdb.PrefixGroups
	owners   []*sessionOwnerNode
}

// newStoredRecordEncoder returns an encoder that is valid until the state changes.
func (s *state) newStoredRecordEncoder() *storedRecordEncoder {
	e := &storedRecordEncoder{
		blob: s.arena.Get, user: s.users.at, groups: s.applications.PrefixGroups(), owners: s.sessions.nodes.all,
	}
	for i, p := range s.policies.all() {
		if p != nil {
			e.policies[i] = p.Name
		}
	}
	return e
}

func (e *storedRecordEncoder) userName(slot userSlot) string {
	return string(e.blob(e.user(slot).name))
}

// encodeClusterConfig returns what all sessions share: policies in the order of their names, seal keys, limits and
// counters.
func (s *state) encodeClusterConfig() *fsmpb.BeginImport {
	c := &fsmpb.BeginImport{
		Floor: s.users.floor, Version: s.version,
		Limits: &fsmpb.StoredLimits{
			MaxSessions: uint32(s.limits.MaxSessions), OnLimit: onLimits.encode(&s.limits.OnLimit), Version: s.limits.Version,
		},
	}
	s.seals.Export(c)
	for _, p := range s.policies.sorted() {
		c.Policies = append(c.Policies, &fsmpb.StoredPolicy{Policy: ReplacePolicyCommand(p.Policy), Version: p.Version})
	}
	return c
}

type decodedClusterConfig struct {
	policies []*policy
	seals    seal.Import
	limits   session.ClusterLimits
}

func (s *state) decodeClusterConfig(
	c *fsmpb.BeginImport, b recordDecodeLimits,
) (in decodedClusterConfig, err *session.Error) {
	if c == nil {
		return in, session.Invalid("version", "is missing")
	}
	if err := check.Range("version", max(c.Version, c.Floor), 0, b.counter); err != nil {
		return in, err
	}
	if in.policies, err = s.decodePolicies(c); err != nil {
		return in, err
	}
	if in.seals, err = s.seals.PrepareImport(c); err != nil {
		return in, err
	}
	in.limits = session.ClusterLimits{
		MaxSessions: int(c.Limits.GetMaxSessions()), OnLimit: onLimits.decode(c.Limits.GetOnLimit()),
		Version: c.Limits.GetVersion(),
	}
	if err := contract.ValidateClusterLimits(in.limits); err != nil {
		return in, invalidValue("limits", err)
	}
	return in, check.That("limits", in.limits.Version <= c.Version, "have a version above the cluster's")
}

// installClusterConfig fills a state that has no policies, users or sessions.
func (s *state) installClusterConfig(c *fsmpb.BeginImport, in decodedClusterConfig) {
	for _, p := range in.policies {
		s.policies.add(p)
	}
	s.seals.Import(in.seals)
	s.limits = in.limits
	s.users.floor = max(s.users.floor, c.Floor)
	s.version = max(s.version, c.Version)
}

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

// setFlag sets or clears a bit of flags.
func setFlag(flags *uint8, bit uint8, on bool) {
	if on {
		*flags |= bit
	} else {
		*flags &^= bit
	}
}

// checkRecordTime checks that a time in a stored record is neither negative nor after latestMS.
func checkRecordTime(field string, ms, latestMS int64) *session.Error {
	if ms > latestMS {
		return errFutureTime(field, ms, latestMS)
	}
	return check.Range(field, ms, 0, latestMS)
}

func errFutureTime(field string, ms, latestMS int64) *session.Error {
	return session.Invalid(field, "is %d ms too far in this cluster's future. If the clock of the other cluster is ahead, "+
		"try again when that time has passed", ms-latestMS)
}
