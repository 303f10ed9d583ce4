package fsm

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/compress"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// encodeSession overwrites m, so that a snapshot can use one message for all sessions.
func (e *storedRecordEncoder) encodeSession(r *sessionRec, m *fsmpb.StoredSession) *fsmpb.StoredSession {
	x := parseOptionalSessionFields(e.blob(r.extras))
	related, history := decodeRelations(e.blob(x.related)), decodeKeyHistory(e.blob(r.keyHistory))
	*m = fsmpb.StoredSession{
		KeyHash: r.key[:], Id: r.id[:], User: e.userName(r.user), Policy: e.policies[r.policy], Number: r.number,
		CreatedMs: r.createdMS, LastUseMs: r.lastUseMS, LastActivityMs: r.lastActivity(x),
		AuthMs: cmp.Or(history.authMS,
			r.createdMS), Permanent: r.isPermanent(), BindAddress: r.flags&sessionAddressBound != 0,
		Roles: roleSets.proto[r.roles], Methods: methodSets.proto[r.authMethods()], Confined: r.methods&confinedToPolicy != 0,
		Address: identityHashBytes(r.address), UserAgent: string(e.blob(r.agent)),
		Attributes: attributeBlobToProto(e.blob(r.attributes)), AttributesVersion: r.attributesVersion,
		Audience: string(related.audience), Label: related.label, Parent: identityHashBytes(related.parent),
		SubjectHash: identityHashBytes(related.subject), SidHash: identityHashBytes(related.sid),
		Claims: related.claims.toProto(),
	}
	if r.isFromProvider() {
		m.Provider = &fsmpb.ProviderSession{RefreshToken: e.blob(related.claims.refreshToken), DueMs: related.claims.dueMS}
	}
	if r.hasIdleOverride() {
		m.IdleMs, m.WindowMs = new(x.idleMS), x.windowMS
	}
	if r.flags&sessionNodeLocal != 0 {
		m.Node = e.owners[x.node].id
	}
	if r.belongsToApplication() {
		in := e.spaces[x.space]
		m.Value = &fsmpb.StoredValue{
			Application: e.userName(in.app.user), Database: uint32(in.database), Prefix: in.prefix,
			Value: compress.Value(e.blob(x.value)).Decode(),
		}
	}
	if r.requiresDeviceBinding() {
		m.Device = &fsmpb.StoredDevice{
			KeyExpiryMs: x.device.keyExpiryMS, KeyMs: x.device.keyLifetimeMS, Reported: x.device.reported,
		}
		if keys := e.blob(x.device.keys); len(keys) > 0 {
			m.Device.Secret, m.Device.PublicKey = keys[:contract.DeviceSecretBytes], keys[contract.DeviceSecretBytes:]
		}
	}
	for _, k := range history.retired {
		retired := &fsmpb.RetiredKey{Hash: k.hash[:], GraceMs: k.graceMS}
		if m.Retired = append(m.Retired, retired); k.graceMS != 0 {
			retired.Sealed = k.sealed[:]
		}
	}
	return m
}

// decodedSession is a valid stored session that is not inserted yet.
type decodedSession struct {
	rec         sessionRec            // without the sequence number and references
	extras      optionalSessionFields // without references
	related     sessionRelations
	provider    *fsmpb.ProviderSession // nil = none
	history     keyHistory
	agent, node string
	attributes  []byte
	deviceKeys  []byte
	space       prefixGroupKey // of an application's session
	value       []byte
}

// decodeSession validates a session by itself. sessionImportBatch.check validates it against other sessions.
func (s *state) decodeSession(m *fsmpb.StoredSession, b recordDecodeLimits) (n decodedSession, err *session.Error) {
	if field := cmp.Or(n.decodeIdentifiers(s, m, b), n.decodeTimers(m, s.clock, b),
		n.decodeKeyRotationHistory(m, s.clock)); field != "" {
		return n, errInvalidStoredRecord(field)
	}
	if n.attributes, err = s.buildInitialAttributeBlob(nil, m.Attributes, contract.MaxAttributesBytes); err != nil {
		return n, withField("attributes", err)
	}
	if n.agent = m.UserAgent; len(n.agent) > contract.MaxUserAgentBytes {
		return n, errClusterLimit("user_agent")
	}
	if field := cmp.Or(n.decodeOwnerNodeAndRelations(m), n.decodeValue(s, m),
		n.decodeDevice(m.Device, s.clock)); field != "" {
		return n, errInvalidStoredRecord(field)
	}
	return n, nil
}

// decodeIdentifiers decodes the fields that identify a stored session. Like the decode methods below, it returns the
// name of an invalid field, or "".
func (n *decodedSession) decodeIdentifiers(s *state, m *fsmpb.StoredSession, b recordDecodeLimits) (field string) {
	rec := &n.rec
	var ok bool
	if rec.key, ok = parseKeyHash(m.KeyHash); !ok {
		return "key_hash"
	}
	if rec.id, ok = parseSessionID(m.Id); !ok {
		return "id"
	}
	if rec.user = s.findUser(m.User); rec.user == 0 {
		return "user"
	}
	if rec.number = m.Number; m.Number == 0 || m.Number > s.users.recs.At(rec.user).lastNumber {
		return "number"
	}
	var p *policy
	if rec.policy, p = s.policies.find(m.Policy); p == nil {
		return "policy"
	}
	if rec.roles, ok = roleSets.toBitmask(m.Roles); !ok || rec.roles == 0 {
		return "roles"
	}
	if rec.methods, ok = methodSets.toBitmask(m.Methods); !ok || rec.methods == 0 ||
		rec.methods > methodDelegation && !rec.isFromProvider() || m.Confined && rec.methods&methodService == 0 {
		return "methods"
	}
	rec.methods |= confinedToPolicy * boolToByte(m.Confined)
	if copy(rec.address[:], m.Address); !validAddress(m.Address) {
		return "address"
	}
	if rec.attributesVersion = m.AttributesVersion; m.AttributesVersion > b.counter {
		return "attributes_version"
	}
	return ""
}

func (n *decodedSession) decodeTimers(m *fsmpb.StoredSession, clock int64, b recordDecodeLimits) (field string) {
	rec, idle := &n.rec, m.GetIdleMs()
	_, validIdle := parseIdleOverride(idle)
	validIdle = validIdle || m.Value != nil && idle <= contract.MaxTimeout.Milliseconds() // TTLs have no minimum
	switch {
	case m.CreatedMs < 0 || m.CreatedMs > b.createdMS:
		return "created_ms"
	case m.LastUseMs < 0 || m.LastUseMs > clock:
		return "last_use_ms"
	case m.LastActivityMs < 0 || m.LastActivityMs > m.LastUseMs, m.Permanent && m.LastActivityMs != m.LastUseMs:
		return "last_activity_ms"
	case m.BindAddress && rec.address == ([16]byte{}):
		return "bind_address"
	case !validIdle, m.Permanent && m.IdleMs != nil, m.WindowMs < 0 || m.WindowMs > idle:
		return "idle_ms"
	}
	rec.createdMS, rec.lastUseMS, n.extras.idleMS, n.extras.windowMS = m.CreatedMs, m.LastUseMs, idle, m.WindowMs
	rec.flags |= sessionPermanent*boolToByte(m.Permanent) | sessionAddressBound*boolToByte(m.BindAddress) |
		sessionIdleOverride*boolToByte(m.IdleMs != nil)
	if m.LastActivityMs < m.LastUseMs {
		rec.flags |= sessionTickled
		n.extras.activityMS = m.LastActivityMs
	}
	return ""
}

func (n *decodedSession) decodeKeyRotationHistory(m *fsmpb.StoredSession, clock int64) (field string) {
	if m.AuthMs != m.CreatedMs {
		if n.history.authMS = m.AuthMs; m.AuthMs <= 0 || m.AuthMs > clock {
			return "auth_ms"
		}
	}
	if len(m.Retired) > contract.MaxRetiredKeys {
		return "retired"
	}
	var k retiredKey
	for _, key := range m.Retired {
		hash, ok := parseKeyHash(key.Hash)
		switch {
		case !ok || key.GraceMs < k.graceMS || len(key.Sealed) != len(k.sealed)*int(boolToByte(key.GraceMs != 0)):
			return "retired"
		case key.GraceMs > clock+contract.MaxRotateGrace.Milliseconds():
			return "grace_ms"
		}
		k = retiredKey{hash: hash, graceMS: key.GraceMs}
		copy(k.sealed[:], key.Sealed)
		n.history.retired = append(n.history.retired, k)
	}
	return ""
}

// decodeOwnerNodeAndRelations decodes the owning node and the relations.
func (n *decodedSession) decodeOwnerNodeAndRelations(m *fsmpb.StoredSession) (field string) {
	if n.node = m.Node; n.node != "" && !isValidNodeID(n.node) {
		return "node"
	}
	n.related, field = parseRelations(m)
	var ok bool
	if n.related.parent, ok = parseSessionID(m.Parent); !ok && len(m.Parent) > 0 {
		return "parent"
	}
	if n.related.claims, ok = parseClaims(m.Claims); !ok || m.Claims != nil && len(m.Parent) > 0 {
		return "claims"
	}
	if n.provider = m.Provider; n.rec.isFromProvider() != (m.Provider != nil) ||
		m.Provider != nil && (!isValidProviderSession(m.Provider) || m.Claims == nil || m.Permanent) {
		return "provider"
	}
	n.rec.flags |= sessionNodeLocal*boolToByte(n.node != "") | sessionRelated*boolToByte(n.related != sessionRelations{})
	return field
}

func (n *decodedSession) decodeValue(s *state, m *fsmpb.StoredSession) (field string) {
	v := m.Value
	if v == nil {
		return ""
	}
	a := s.findApplication(v.Application)
	switch {
	case a == nil:
		return "application"
	case v.Database >= keyspace.Databases || len(v.Prefix) > contract.MaxPrefixBytes:
		return "prefix"
	case !isValidValueBlob(v.Value) || m.AttributesVersion > s.version,
		n.rec.flags&^sessionIdleOverride != 0 || len(m.Attributes) > 0 || len(m.Retired) > 0:
		return "value"
	case a.tables[v.Database].Get(n.rec.key) != nil:
		return "key_hash"
	}
	n.space, n.value = prefixGroupKey{a.user, uint8(v.Database), v.Prefix}, v.Value
	n.rec.flags |= sessionInApplication
	return ""
}

func (n *decodedSession) decodeDevice(d *fsmpb.StoredDevice, clock int64) (field string) {
	if d == nil {
		return ""
	}
	valid := len(d.Secret) == contract.DeviceSecretBytes && len(d.PublicKey) <= contract.MaxDeviceKeyBytes &&
		validKeyLifetime(d.KeyMs) && d.KeyExpiryMs <= clock+maxKeyLifetimeMS
	if len(d.PublicKey) == 0 { // not bound yet
		valid = len(d.Secret) == 0 && d.KeyMs == 0 && !d.Reported &&
			d.KeyExpiryMs <= clock+contract.DeviceRegistrationTime.Milliseconds()
	}
	if !valid || d.KeyExpiryMs <= 0 || n.rec.isPermanent() || n.rec.belongsToApplication() {
		return "device"
	}
	n.deviceKeys = slices.Concat(d.Secret, d.PublicKey)
	n.extras.device = deviceBindingFields{keyExpiryMS: d.KeyExpiryMs, keyLifetimeMS: d.KeyMs, reported: d.Reported}
	n.rec.flags |= sessionNeedsDevice
	return ""
}

// sessionImportBatch holds the sessions that an import command has validated and will insert together. Loading a
// snapshot inserts each session immediately, so there the batch stays empty.
type sessionImportBatch struct {
	sessions  []*decodedSession
	byID      map[session.ID]*sessionRec
	keys      map[session.KeyHash]bool // including retired ones
	numbers   map[uint32]uint64        // the highest of each user
	delegated map[session.ID]int       // the number of delegated sessions of each parent
}

func newSessionImportBatch() *sessionImportBatch {
	return &sessionImportBatch{
		byID: map[session.ID]*sessionRec{}, keys: map[session.KeyHash]bool{}, numbers: map[uint32]uint64{},
		delegated: map[session.ID]int{},
	}
}

func (b *sessionImportBatch) add(n *decodedSession) {
	b.sessions = append(b.sessions, n)
	b.byID[n.rec.id], b.keys[n.rec.key], b.numbers[n.rec.user] = &n.rec, true, n.rec.number
	b.delegated[n.related.parent]++
	for _, k := range n.history.retired {
		b.keys[k.hash] = true
	}
}

// check validates a session against those in the state and in the batch. The state must not have its id.
func (b *sessionImportBatch) check(s *state, n *decodedSession) *session.Error {
	switch {
	case b.byID[n.rec.id] != nil:
		return errInvalidStoredRecord("id")
	case n.rec.number <= max(b.numbers[n.rec.user], s.highestSessionNumberOfUser(n.rec.user)):
		return errInvalidStoredRecord("number")
	case !b.validParent(s, n):
		return errInvalidStoredRecord("parent")
	case s.sessions.n+len(b.sessions) >= maxSessions:
		return errClusterLimit("sessions")
	}
	for i := range len(n.history.retired) + 1 {
		key := n.rec.key
		if i < len(n.history.retired) {
			key = n.history.retired[i].hash
		}
		if first := n.history.find(key); b.keys[key] || first >= 0 && first < i {
			return errInvalidStoredRecord("key_hash")
		}
		if s.isKeyTaken(key) {
			return errImportedRecordConflict("key_hash")
		}
	}
	return nil
}

func (b *sessionImportBatch) validParent(s *state, n *decodedSession) bool {
	r, id := &n.rec, n.related.parent
	if id.IsZero() {
		return !r.isDelegated()
	}
	parent, siblings := b.byID[id], b.delegated[id]
	if slot := s.findByID(id); slot != 0 {
		parent, siblings = s.sessions.recs.At(slot), siblings+len(s.sessions.delegated[slot])
	}
	return parent != nil && !parent.isDelegated() && !parent.belongsToApplication() &&
		siblings < contract.MaxDelegatedSessions &&
		parent.user == r.user && parent.policy == r.policy && parent.isPermanent() == r.isPermanent() &&
		r.isDelegated() && r.hasIdleOverride() != r.isPermanent() && !r.lastUseWasKeepAlive() &&
		(n.related.label != "" || n.related.audience != "") && n.related.subject == contract.ProviderIdentityHash{}
}

// highestSessionNumberOfUser returns the highest number of a user's stored sessions.
func (s *state) highestSessionNumberOfUser(user uint32) (highest uint64) {
	for _, head := range s.users.links.At(user).heads {
		if head != 0 {
			newest := s.sessions.prevInCircularList(head, ofUser)
			highest = max(highest, s.sessions.recs.At(newest).number)
		}
	}
	return highest
}

// insertSession stores a valid session under a sequence number that is greater than all before.
func (s *state) insertSession(n *decodedSession, seq uint64) (slot uint32) {
	rec, x := n.rec, n.extras
	rec.seq, rec.agent, rec.attributes = seq, s.arena.Put([]byte(n.agent)), s.arena.Put(n.attributes)
	rec.keyHistory = s.arena.Put(n.history.encode())
	n.related.claims = s.withProviderSession(n.related.claims, n.provider)
	x.related, x.device.keys = s.arena.Put(n.related.encode()), s.arena.Put(n.deviceKeys)
	if rec.belongsToApplication() {
		x.value = s.putValue(n.value)
		x.space = s.ensurePrefixGroup(s.users.applications[n.space.user], n.space.database, n.space.prefix)
	}
	if n.node != "" {
		x.node = s.ensureOwnerNodeIndex(n.node)
	}
	s.setOptionalFields(&rec, x)
	p := s.policies.byIndex[rec.policy]
	p.latestCreationMS = max(p.latestCreationMS, rec.createdMS)
	s.countSealKeyUses(n.attributes, 1)
	return s.storeSession(rec)
}
