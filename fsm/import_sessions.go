package fsm

import (
	"bytes"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// importedSession is a session of an ImportSessions that has been judged.
type importedSession struct {
	rec                           sessionRec // without sequence number and blobs
	agent, attributes, keyHistory []byte
	own                           extras
	related                       relations
	device                        []byte // the keys of the one that it is bound to
	in                            space  // of an application's
	value                         []byte // likewise
}

// sessionImport judges the sessions of one command, each in the light of those before it.
type sessionImport struct {
	s     *state
	fresh []importedSession
	keys  map[session.KeyHash]bool // of fresh, retired ones too
	ids   map[session.ID]int       // places in fresh, from 1
	last  map[uint32]uint64        // the highest number of each user in fresh

	programs map[session.ID]int // how many sessions in fresh are for a session's programs
}

func (s *state) importSessions(c *fsmpb.ImportSessions, r *fsmpb.Result) {
	if !s.isFilledBy(c.ImportId, c.Origin, r) {
		return
	}
	if len(c.Sessions) > MaxImport {
		refuse(r, errLimit("sessions"))
		return
	}
	in := sessionImport{s: s, keys: map[session.KeyHash]bool{}, ids: map[session.ID]int{}, last: map[uint32]uint64{},
		programs: map[session.ID]int{}}
	for _, m := range c.Sessions {
		if err := in.take(m); err != nil {
			refuse(r, err)
			return
		}
	}
	if s.sessions.n+len(in.fresh) > maxSessions {
		refuse(r, errLimit("sessions"))
		return
	}
	s.events.system()
	for i := range in.fresh {
		s.recordSession(&in.fresh[i])
	}
	setCount(r, uint64(len(in.fresh)))
}

// take judges one more session.
func (in *sessionImport) take(m *fsmpb.StoredSession) *session.Error {
	s := in.s
	n, err := s.parseMovedSession(m)
	if err != nil {
		return err
	}
	if slot := s.findID(n.rec.id); slot != 0 {
		if !s.isSession(slot, &n) {
			return errOther("id")
		}
		return nil
	}
	user := n.rec.user
	switch {
	case in.ids[n.rec.id] > 0:
		return errRecord("id")
	case n.rec.number <= max(in.last[user], s.lastNumberOf(user)):
		return errRecord("number")
	case !in.possibleRelations(&n):
		return errRecord("parent")
	}
	if err := in.takeKeys(&n); err != nil {
		return err
	}
	in.ids[n.rec.id], in.last[user] = len(in.fresh)+1, n.rec.number
	if n.rec.ofProgram() {
		in.programs[n.related.parent]++
	}
	in.fresh = append(in.fresh, n)
	return nil
}

// takeKeys judges a session's keys: none may be another one's.
func (in *sessionImport) takeKeys(n *importedSession) *session.Error {
	p, _ := decodeKeyHistory(n.keyHistory)
	for i := range len(p.retired) + 1 {
		h := n.rec.key
		if i < len(p.retired) {
			h = p.retired[i].hash
		}
		switch {
		case in.keys[h]:
			return errRecord("key_hash")
		case in.s.keyTaken(h):
			return errOther("key_hash")
		}
		in.keys[h] = true
	}
	return nil
}

// parseMovedSession judges a session by itself, as a restore does.
func (s *state) parseMovedSession(m *fsmpb.StoredSession) (n importedSession, err *session.Error) {
	if field := s.parseIdentity(m, &n.rec); field != "" {
		return n, errRecord(field)
	}
	if field := s.parseInstants(m, &n); field != "" {
		return n, errRecord(field)
	}
	keyHistory, field := s.parseMovedKeys(m)
	if field != "" {
		return n, errRecord(field)
	}
	n.keyHistory = keyHistory.encode()
	if n.attributes, err = s.firstAttributes(nil, m.Attributes, session.MaxAttributesBytes); err != nil {
		return n, about("attributes", err)
	}
	if len(m.UserAgent) > session.MaxUserAgentBytes {
		return n, errLimit("user_agent")
	}
	if m.Node != "" && !validNode(m.Node) {
		return n, errRecord("node")
	}
	if m.Value != nil {
		if field := s.parseMovedValue(m, &n); field != "" {
			return n, errRecord(field)
		}
	}
	if m.Device != nil {
		if !s.parseMovedDevice(m, &n) {
			return n, errRecord("device")
		}
	}
	n.agent = []byte(m.UserAgent)
	if m.Node != "" {
		n.rec.flags |= sessionOwned
		n.own.node = s.nodeNumber(m.Node)
	}
	if field := parseMovedRelations(m, &n); field != "" {
		return n, errRecord(field)
	}
	return n, nil
}

// parseIdentity judges what names a session, its user and policy; field says what is wrong.
func (s *state) parseIdentity(m *fsmpb.StoredSession, rec *sessionRec) (field string) {
	var ok bool
	if rec.key, ok = keyHash(m.KeyHash); !ok {
		return "key_hash"
	}
	if rec.id, ok = sessionID(m.Id); !ok {
		return "id"
	}
	if rec.user = s.findUser(m.User); rec.user == 0 || s.users.recs.At(rec.user).disabled() {
		return "user"
	}
	if rec.number = m.Number; m.Number == 0 || m.Number > s.users.recs.At(rec.user).lastNumber {
		return "number"
	}
	var p *policy
	if rec.policy, p = s.policies.find(m.Policy); p == nil {
		return "policy"
	}
	if rec.roles, ok = roleBits(m.Roles); !ok || rec.roles == 0 {
		return "roles"
	}
	if rec.methods, ok = methodBits(m.Methods); !ok || rec.methods == 0 {
		return "methods"
	}
	if !validAddress(m.Address) {
		return "address"
	}
	copy(rec.address[:], m.Address)
	if rec.attributesVersion = m.AttributesVersion; m.AttributesVersion > maxMoved {
		return "attributes_version"
	}
	return ""
}

// parseInstants judges a session's instants and timers; field says what is wrong.
func (s *state) parseInstants(m *fsmpb.StoredSession, n *importedSession) (field string) {
	rec := &n.rec
	rec.createdMS, rec.lastUseMS = m.CreatedMs, m.LastUseMs
	switch {
	case m.CreatedMs < 0 || m.CreatedMs > s.clock+maxCreationLeadMS:
		return "created_ms"
	case m.LastUseMs < 0 || m.LastUseMs > s.clock:
		return "last_use_ms"
	case m.LastActivityMs < 0 || m.LastActivityMs > m.LastUseMs, m.Permanent && m.LastActivityMs != m.LastUseMs:
		return "last_activity_ms"
	case m.BindAddress && rec.address == ([16]byte{}):
		return "bind_address"
	case m.Permanent && m.IdleMs != nil, m.IdleMs == nil && m.WindowMs != 0, m.WindowMs < 0 || m.WindowMs > m.GetIdleMs():
		return "idle_ms"
	}
	if m.Permanent {
		rec.flags |= sessionPermanent
	}
	if m.BindAddress {
		rec.flags |= sessionBound
	}
	if m.IdleMs != nil {
		if _, possible := ownIdle(*m.IdleMs); !possible && (m.Value == nil || *m.IdleMs < 0 ||
			*m.IdleMs > session.MaxTimeout.Milliseconds()) {
			return "idle_ms"
		}
		rec.flags |= sessionOwnIdle
		n.own.idleMS, n.own.windowMS = *m.IdleMs, m.WindowMs
	}
	if m.LastActivityMs < m.LastUseMs {
		rec.flags |= sessionTickled
		n.own.activityMS = m.LastActivityMs
	}
	return ""
}

// parseMovedKeys judges what a session remembers of itself; field says what is wrong.
func (s *state) parseMovedKeys(m *fsmpb.StoredSession) (p keyHistory, field string) {
	if p.authMS = m.AuthMs; m.AuthMs < 0 || m.AuthMs != m.CreatedMs && (m.AuthMs == 0 || m.AuthMs > s.clock) {
		return p, "auth_ms"
	}
	if m.AuthMs == m.CreatedMs {
		p.authMS = 0
	}
	if len(m.Retired) > session.MaxRetiredKeys {
		return p, "retired"
	}
	for _, key := range m.Retired {
		var k retiredKey
		var ok bool
		if k.hash, ok = keyHash(key.Hash); !ok || key.GraceMs < 0 || (key.GraceMs == 0) != (len(key.Sealed) == 0) ||
			len(key.Sealed) > 0 && len(key.Sealed) != len(k.sealed) {
			return p, "retired"
		}
		if key.GraceMs > s.clock+session.MaxRotateGrace.Milliseconds() {
			return p, "grace_ms"
		}
		k.graceMS = key.GraceMs
		copy(k.sealed[:], key.Sealed)
		p.retired = append(p.retired, k)
	}
	if !p.possible(s.clock) {
		return p, "retired"
	}
	return p, ""
}

// isSession tells whether a session is recorded just so.
func (s *state) isSession(slot uint32, n *importedSession) bool {
	rec := *s.sessions.recs.At(slot)
	own := s.extrasOf(&rec)
	if rec.ofApplication() {
		in := s.sessions.spaces[own.space]
		if in.of != n.in.of || in.database != n.in.database || in.prefix != n.in.prefix ||
			!bytes.Equal(s.arena.Get(own.value), n.value) {
			return false
		}
		own.value, own.space = 0, 0
	}
	related := s.relationsOf(&rec)
	own.related = 0
	if !bytes.Equal(s.arena.Get(own.device.keys), n.device) {
		return false
	}
	own.device.keys = 0
	same := related == n.related && bytes.Equal(s.arena.Get(rec.agent), n.agent) &&
		bytes.Equal(s.arena.Get(rec.attributes), n.attributes) &&
		bytes.Equal(s.arena.Get(rec.keyHistory), n.keyHistory)
	rec.seq, rec.agent, rec.attributes, rec.keyHistory, rec.extras = 0, 0, 0, 0, 0
	return same && rec == n.rec && own == n.own
}

// recordSession stores a session. Everything has been judged.
func (s *state) recordSession(n *importedSession) {
	rec := n.rec
	rec.seq = s.sessions.lastSeq + 1
	rec.agent, rec.attributes, rec.keyHistory = s.arena.Put(n.agent), s.arena.Put(n.attributes), s.arena.Put(n.keyHistory)
	if rec.ofApplication() {
		n.own.space, n.own.value = s.spaceOf(n.in.of, n.in.database, n.in.prefix), s.arena.Put(n.value)
	}
	n.own.related = s.arena.Put(n.related.encode())
	n.own.device.keys = s.arena.Put(n.device)
	s.setExtras(&rec, n.own)
	p := s.policies.byIndex[rec.policy]
	p.latestCreationMS = max(p.latestCreationMS, rec.createdMS)
	slot := s.placeSession(rec)
	s.countSealed(n.attributes, 1)
	if s.events != nil && !s.isVisitor(&rec) {
		s.reportSession(EventSessionImported, slot, func(e *Event) { e.UserAgent = string(n.agent) })
	}
}
