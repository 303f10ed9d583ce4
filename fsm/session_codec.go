package fsm

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// encodeSession overwrites m, so that a snapshot can use one message for all sessions.
func (e *storedRecordEncoder) encodeSession(r *sessionRec, m *fsmpb.StoredSession) *fsmpb.StoredSession {
	x := parseOptionalFields(e.blob(r.optional))
	relations, history := decodeRelations(e.blob(x.relations)), decodeKeyHistory(e.blob(r.keyHistory))
	*m = fsmpb.StoredSession{
		KeyHash: r.key[:], Id: r.id[:], User: e.userName(r.user), Policy: e.policies[r.policy], Number: r.number,
		CreatedMs: r.createdMS, LastUseMs: r.lastUseMS, LastActivityMs: r.lastActivity(x),
		AuthMs:    cmp.Or(history.authMS, r.createdMS),
		Permanent: r.isPermanent(), BindAddress: r.flags&sessionAddressBound != 0,
		Roles: roleSets.proto[r.roles], Methods: methodSets.proto[r.authMethods()], Confined: r.methods&confinedToPolicy != 0,
		Address: bytesOrNil(r.address), UserAgent: string(e.blob(r.userAgent)),
		Attributes: attrs.Blob(e.blob(r.attributes)).Proto(), AttributesVersion: r.attributesVersion,
		Audience: string(relations.audience), Label: relations.label, Parent: bytesOrNil(relations.parent),
		SubjectHash: bytesOrNil(relations.subject), SidHash: bytesOrNil(relations.sid),
		Claims: relations.claims.toProto(), SecondFactor: r.hasSecondFactor(),
	}
	if r.isFromProvider() {
		claims := relations.claims
		m.Provider = &fsmpb.ProviderSession{
			Tokens: e.blob(claims.tokens), DueMs: claims.dueMS, Unconfirmed: claims.unconfirmed,
		}
	}
	if m.Claims != nil && !r.isFromProvider() {
		m.Claims.RecheckMs, m.Claims.Unconfirmed = relations.claims.dueMS, relations.claims.unconfirmed
	}
	if r.hasIdleOverride() {
		m.IdleMs, m.WindowMs = new(x.idleMS), x.windowMS
	}
	if r.flags&sessionNodeLocal != 0 {
		m.Node = e.owners[x.node].id
	}
	if r.belongsToApplication() {
		at := e.groups.Location(x.group)
		m.KeyHash = nil
		m.Value = &fsmpb.StoredValue{
			Application: at.Application, Database: uint32(at.DB), Name: x.name, AccessMs: x.accessMS,
			Value: e.blob(x.value),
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
		if k.graceMS != 0 {
			retired.Sealed = k.sealed[:]
		}
		m.Retired = append(m.Retired, retired)
	}
	return m
}

// decodedSession is a valid stored session that is not inserted yet.
type decodedSession struct {
	rec             sessionRec     // without the sequence number and references
	optional        optionalFields // without references
	relations       sessionRelations
	provider        *fsmpb.ProviderSession // nil = none
	history         keyHistory
	userAgent, node string
	attributes      []byte
	deviceKeys      []byte
	location        appdb.Location // of an application's session
	value           []byte
}

// decodeSession validates a session by itself. sessionImportBatch.check validates it against other sessions.
func (s *state) decodeSession(m *fsmpb.StoredSession, b recordBounds) (decodedSession, *session.Error) {
	return s.decodeSessionOfUser(s.users.find(m.User), m, b)
}

func (s *state) decodeSessionOfUser(
	user userSlot, m *fsmpb.StoredSession, b recordBounds,
) (n decodedSession, err *session.Error) {
	n.rec.user = user
	if err := n.decodeIdentifiers(s, m, b); err != nil {
		return n, err
	}
	if err := n.decodeRights(m); err != nil {
		return n, err
	}
	if err := n.decodeTimers(m, s.ClockMS, b); err != nil {
		return n, err
	}
	if err := n.decodeKeyHistory(m, s.ClockMS); err != nil {
		return n, err
	}
	if n.attributes, err = s.initialAttributes(nil, m.Attributes, contract.MaxAttributesBytes); err != nil {
		return n, withField("attributes", err)
	}
	if len(m.UserAgent) > contract.MaxUserAgentBytes {
		return n, reject.ClusterLimit("user_agent")
	}
	n.userAgent = m.UserAgent
	if err := n.decodeOwnerNode(m); err != nil {
		return n, err
	}
	if err := n.decodeRelations(m); err != nil {
		return n, err
	}
	if err := n.decodeValue(s, m); err != nil {
		return n, err
	}
	err = n.decodeDevice(m.Device, s.ClockMS)
	return n, err
}

// decodeIdentifiers decodes the fields that identify a stored session, its user and its policy.
func (n *decodedSession) decodeIdentifiers(s *state, m *fsmpb.StoredSession, b recordBounds) *session.Error {
	key, keyErr := s.storedKeyHash(m)
	if err := cmp.Or(keyErr, check.SessionID("id", m.Id)); err != nil {
		return err
	}
	user := n.rec.user
	if user == 0 {
		return session.Invalid("user", "does not exist")
	}
	policyIndex, p := s.policies.find(m.Policy)
	n.rec = sessionRec{
		key: key, id: session.ID(m.Id), user: user, number: m.Number, policy: policyIndex,
		attributesVersion: m.AttributesVersion,
	}
	copy(n.rec.address[:], m.Address)
	return cmp.Or(
		check.Range("number", m.Number, 1, s.users.at(user).lastNumber),
		check.That("policy", p != nil, "does not exist"),
		check.Address("address", m.Address),
		check.Range("attributes_version", m.AttributesVersion, 0, b.counter),
	)
}

// storedKeyHash returns the hash under which a stored session is indexed. That of a session key follows from its name.
func (s *state) storedKeyHash(m *fsmpb.StoredSession) (key session.KeyHash, err *session.Error) {
	if m.Value == nil {
		copy(key[:], m.KeyHash)
		return key, check.KeyHash("key_hash", m.KeyHash)
	}
	key, err = s.applications.CheckValueRecord(m.Value)
	return key, cmp.Or(err, check.That("key_hash", len(m.KeyHash) == 0, "is set for a session key"))
}

// decodeRights decodes the roles and the authentication methods.
func (n *decodedSession) decodeRights(m *fsmpb.StoredSession) *session.Error {
	roles, rolesErr := parseRoles("roles", m.Roles)
	methods, known := methodSets.toBitmask(m.Methods)
	n.rec.roles, n.rec.methods = roles, methods
	setFlag(&n.rec.methods, confinedToPolicy, m.Confined)
	setFlag(&n.rec.methods, withSecondFactor, m.SecondFactor)
	isExclusive := methods&(methodDelegation|methodOIDC|methodSiteKey) != 0
	return cmp.Or(
		rolesErr,
		check.That("roles", roles != 0, "are missing"),
		check.That("methods", known && methods != 0, "are missing or unknown"),
		check.That("methods", !isExclusive || bits.OnesCount8(methods) == 1, "combine an exclusive one with another"),
		check.That("methods", !m.Confined || methods&methodService != 0, "lack service, but the session is confined"),
	)
}

func (n *decodedSession) decodeTimers(m *fsmpb.StoredSession, clockMS int64, b recordBounds) *session.Error {
	idleMS := m.GetIdleMs()
	idleErr := check.Range("idle_ms", idleMS, 0, contract.MaxSessionKeyTTL.Milliseconds())
	if m.Value == nil { // the TTL of a session key has no minimum
		idleErr = checkIdleOverride("idle_ms", idleMS)
	}
	rec := &n.rec
	isTickled := m.LastActivityMs < m.LastUseMs
	err := cmp.Or(
		checkRecordTime("created_ms", m.CreatedMs, b.createdMS),
		checkRecordTime("last_use_ms", m.LastUseMs, clockMS),
		check.Range("last_activity_ms", m.LastActivityMs, 0, m.LastUseMs),
		check.That("last_activity_ms", !m.Permanent || !isTickled, "precedes the last use of a permanent session"),
		check.That("bind_address", !m.BindAddress || rec.address != [16]byte{}, "is set without an address"),
		idleErr,
		check.That("idle_ms", !m.Permanent || m.IdleMs == nil, "is set for a permanent session"),
		check.That("idle_ms", m.WindowMs >= 0 && m.WindowMs <= idleMS, "has a window_ms that is negative or longer"),
	)
	if err != nil {
		return err
	}
	rec.createdMS, rec.lastUseMS = m.CreatedMs, m.LastUseMs
	n.optional.idleMS, n.optional.windowMS = idleMS, m.WindowMs
	setFlag(&rec.flags, sessionPermanent, m.Permanent)
	setFlag(&rec.flags, sessionAddressBound, m.BindAddress)
	setFlag(&rec.flags, sessionIdleOverride, m.IdleMs != nil)
	if isTickled {
		rec.flags |= sessionTickled
		n.optional.activityMS = m.LastActivityMs
	}
	return nil
}

func (n *decodedSession) decodeKeyHistory(m *fsmpb.StoredSession, clockMS int64) *session.Error {
	if m.AuthMs != m.CreatedMs {
		err := cmp.Or(check.That("auth_ms", m.AuthMs != 0, "is missing"), checkRecordTime("auth_ms", m.AuthMs, clockMS))
		if err != nil {
			return err
		}
		n.history.authMS = m.AuthMs
	}
	if err := check.Count("retired", len(m.Retired), contract.MaxRetiredKeys); err != nil {
		return err
	}
	var previousGraceMS int64
	for _, stored := range m.Retired {
		k := retiredKey{graceMS: stored.GraceMs}
		sealedBytes := 0 // the successor is erased when the grace period is over
		if k.graceMS != 0 {
			sealedBytes = len(k.sealed)
		}
		err := cmp.Or(
			check.KeyHash("retired", stored.Hash),
			check.That("retired", k.graceMS >= previousGraceMS, "has a grace period that ends before an earlier key's"),
			check.That("retired", len(stored.Sealed) == sealedBytes, "has a sealed successor of the wrong length"),
			checkRecordTime("grace_ms", k.graceMS, clockMS+contract.MaxRotateGrace.Milliseconds()),
		)
		if err != nil {
			return err
		}
		k.hash = session.KeyHash(stored.Hash)
		copy(k.sealed[:], stored.Sealed)
		n.history.retired = append(n.history.retired, k)
		previousGraceMS = k.graceMS
	}
	return nil
}

// decodeOwnerNode decodes the node that owns a node-local session.
func (n *decodedSession) decodeOwnerNode(m *fsmpb.StoredSession) *session.Error {
	if m.Node == "" {
		return nil
	}
	n.node = m.Node
	n.rec.flags |= sessionNodeLocal
	return check.NodeID("node", m.Node)
}

func (n *decodedSession) decodeRelations(m *fsmpb.StoredSession) *session.Error {
	relations, relationsErr := parseRelations(m)
	claims, claimsErr := parseClaims(m.Claims)
	hasProvider := m.Provider != nil
	_, isForSiteKey := relations.audience.KeySite()
	err := cmp.Or(
		check.OptionalSessionID("parent", m.Parent),
		claimsErr,
		check.That("claims", m.Claims == nil || len(m.Parent) == 0, "are set for a delegated session"),
		check.That("provider", hasProvider == n.rec.isFromProvider(), "must be set exactly with the method oidc"),
		checkProviderSession(m.Provider),
		check.That("provider", !hasProvider || m.Claims != nil, "requires claims"),
		check.That("provider", !hasProvider || !m.Permanent, "is set for a permanent session"),
		check.That("audience", isForSiteKey == n.rec.isSiteKey(), "must be a site key's exactly with that method"),
		check.That("permanent", !isForSiteKey || m.Permanent, "is not set for a site key"),
		relationsErr,
	)
	if err != nil {
		return err
	}
	copy(relations.parent[:], m.Parent)
	relations.claims = claims
	n.relations, n.provider = relations, m.Provider
	setFlag(&n.rec.flags, sessionHasRelations, relations != sessionRelations{})
	return nil
}

// decodeValue decodes the value of an application's session.
func (n *decodedSession) decodeValue(s *state, m *fsmpb.StoredSession) *session.Error {
	v := m.Value
	if v == nil {
		return nil
	}
	hasLoginOptions := n.rec.flags&^sessionIdleOverride != 0 || len(m.Attributes) > 0 || len(m.Retired) > 0
	err := cmp.Or(
		check.That("value", m.AttributesVersion <= s.version, "has a version above the cluster's"),
		check.Range("access_ms", v.AccessMs, 0, s.ClockMS),
		check.That("value", !hasLoginOptions, "is set for a session with attributes, retired keys or options of a login"),
	)
	if err != nil {
		return err
	}
	n.location = appdb.Location{Application: v.Application, DB: int(v.Database)}
	n.optional.name, n.optional.accessMS = v.Name, v.AccessMs
	n.value = v.Value
	n.rec.flags |= sessionInApplication
	return nil
}

func (n *decodedSession) decodeDevice(d *fsmpb.StoredDevice, clockMS int64) *session.Error {
	if d == nil {
		return nil
	}
	if n.rec.isPermanent() || n.rec.belongsToApplication() {
		return session.Invalid("device", "is set for a permanent session or a session key")
	}
	if err := checkStoredDevice(d, clockMS); err != nil {
		return session.Invalid("device", "%s %s", err.Field, err.Message)
	}
	n.deviceKeys = slices.Concat(d.Secret, d.PublicKey)
	n.optional.device = deviceFields{keyExpiryMS: d.KeyExpiryMs, keyLifetimeMS: d.KeyMs, reported: d.Reported}
	n.rec.flags |= sessionNeedsDevice
	return nil
}

func checkStoredDevice(d *fsmpb.StoredDevice, clockMS int64) *session.Error {
	if len(d.PublicKey) == 0 { // not bound yet
		return cmp.Or(
			check.That("public_key", len(d.Secret) == 0 && d.KeyMs == 0 && !d.Reported, "is missing for a bound device"),
			check.Range("key_expiry_ms", d.KeyExpiryMs, 1, clockMS+contract.DeviceRegistrationTime.Milliseconds()),
		)
	}
	return cmp.Or(
		check.Len("secret", d.Secret, contract.DeviceSecretBytes),
		check.LenRange("public_key", d.PublicKey, 1, contract.MaxDeviceKeyBytes),
		checkKeyLifetime("key_ms", d.KeyMs),
		check.Range("key_expiry_ms", d.KeyExpiryMs, 1, clockMS+maxKeyLifetimeMS),
	)
}

// insertSession stores a valid session under a sequence number that is greater than all before.
func (s *state) insertSession(n *decodedSession, seq uint64) (slot sessionSlot) {
	rec, x := n.rec, n.optional
	rec.seq = seq
	rec.userAgent = s.arena.Put([]byte(n.userAgent))
	rec.attributes = s.arena.Put(n.attributes)
	rec.keyHistory = s.arena.Put(n.history.encode())
	n.relations.claims = s.sessions.withProviderSession(n.relations.claims, n.provider)
	x.relations = s.arena.Put(n.relations.encode())
	x.device.keys = s.arena.Put(n.deviceKeys)
	if rec.belongsToApplication() {
		x.value = s.arena.Put(n.value)
		x.group = s.applications.EnsureGroup(n.location)
	}
	if n.node != "" {
		x.node = s.sessions.ensureOwnerNodeIndex(n.node)
	}
	s.sessions.setOptionalFields(&rec, x)
	p := s.policies.at(rec.policy)
	p.latestCreationMS = max(p.latestCreationMS, rec.createdMS)
	s.retainSealKeys(n.attributes)
	return s.storeSession(rec)
}
