package fsm_test

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// model is a naive reference implementation of the state machine: it scans slices, and rewrites each session's expiry
// on every change. The machine must be indistinguishable from it.
type model struct {
	by            *modelSession // the caller's session in the current command
	ends          int           // sessions ended per entry
	entryEnds     int           // removal budget of the next entries; 0 = the default
	clock         int64
	index         uint64
	lastSeq       uint64
	floor         uint64
	version       uint64
	users         map[string]*modelUser
	sessions      []*modelSession // recorded, in the order of creation
	policies      map[string]*modelPolicy
	repeats       []*modelRepeat
	purges        []*modelUser
	counters      []*modelCounter  // of attempts
	attempts      uint64           // counted so far
	networks      map[string]int64 // known networks and their expiry
	limits        modelLimits      // of the cluster; only total and onLimit
	limitsVersion uint64
	origin        string // the node that proposes the commands
	leases        map[string]fsm.Lease
	migration     fsm.MigrationStatus // without the counts
	history       uint64
	orphans       []*modelUser // imported users without a session yet

	gracesUntil int64 // successors are erased for grace periods up to this time

	spare  int // removals shared by the current entry's logins
	pinned *modelUser

	byCommands []fsm.EndedSession // removed as side effects of the current entry's commands

	sealKeys    []uint32
	lastSealKey uint32
	holders     []fsm.SealKeyHolder
	secrets     []modelSecret
	used        []modelUsed

	logouts map[string]int64 // used logout tokens and their expiry

	bans       map[modelBan]int64 // until when
	tombstones map[modelAppKey]*modelTombstone
}

type modelUser struct {
	name        string
	stored      bool
	disabled    bool
	password    string
	md5         bool
	verifier    string
	roles       []fsmpb.Role
	policies    []string
	version     uint64
	lastNumber  uint64
	preferences map[string]string
	moved       *fsmpb.StoredUser // as imported
	app         *modelApp         // nil unless it is an application's account
}

type modelSession struct {
	accessed int64 // of an anonymous session key
	modelRelations
	key         session.KeyHash
	id          session.ID
	seq, number uint64
	user        *modelUser
	policy      *modelPolicy
	created     int64
	lastUse     int64
	activity    int64 // the last use that was no tickle
	absoluteEnd int64
	permanent   bool
	bound       bool   // to its address, regardless of its policy
	own         *int64 // per-session idle timeout, with ownWindow
	ownWindow   int64
	revoked     bool // by a change of its user
	lapsed      bool // had expired when its policy's idle timeout was lengthened
	lapsedQuiet bool // the same of the inactivity timeout
	attributes  map[string]string
	version     uint64
	roles       []fsmpb.Role // that it was given
	methods     []fsmpb.Method
	confined    bool // a service has created it
	auth        int64
	retired     []*modelKey
	address     string
	agent       string
	node        string               // the only node that serves it; "" = all
	moved       *fsmpb.StoredSession // as imported
	value       *modelValue          // nil for a native session
}

// modelKey is a key that was rotated.
type modelKey struct {
	key    session.KeyHash
	until  int64 // the end of its grace
	sealed string
}

type modelPolicy struct {
	name                   string
	idle, absolute, window int64 // window -1 = automatic
	inactivity             int64
	grace                  int64
	bearer, local          bool
	noTickle, mayPermanent bool
	mayLonger              bool // idle timeouts
	bind                   fsmpb.AddressBinding
	keys                   fsmpb.KeyFormat
	version                uint64
	lapsedSpan             int64
	lapsedQuietSpan        int64
	raises                 []modelRaise
	latestCreation         int64
	limits                 modelLimits
}

type modelRaise struct{ through, lifetime int64 }

type modelRepeat struct {
	scope, body string
	seq         uint64
	made        int64
}

const never = int64(math.MaxInt64)

func newModel(ends int) *model {
	day := int64(12 * 3600 * 1000)
	return &model{
		ends: ends, users: map[string]*modelUser{},
		policies: map[string]*modelPolicy{
			"default": {name: "default", idle: 30 * 60 * 1000, absolute: day, window: -1, grace: 30_000,
				bind: fsmpb.AddressBinding_ADDRESS_BINDING_OFF, keys: fsmpb.KeyFormat_KEY_FORMAT_NATIVE,
				limits: modelLimits{onLimit: reject}},
		},
		limits: modelLimits{onLimit: reject}, history: 1, networks: map[string]int64{}, origin: historyNodes[0],
		logouts: map[string]int64{},
		leases:  map[string]fsm.Lease{},
		bans:    map[modelBan]int64{}, tombstones: map[modelAppKey]*modelTombstone{},
	}
}

func (p *modelPolicy) effectiveWindow() int64 {
	if p.window >= 0 {
		return p.window
	}
	if !p.hasTimeout() {
		return 60_000
	}
	return min(p.shortest()/32, 60_000)
}

// shortest returns the shorter sliding timer, or 0 if there is none.
func (p *modelPolicy) shortest() int64 {
	switch {
	case p.idle == 0:
		return p.inactivity
	case p.inactivity == 0:
		return p.idle
	}
	return min(p.idle, p.inactivity)
}

func (p *modelPolicy) quietSpan() int64 {
	if p.inactivity == 0 {
		return never
	}
	return p.inactivity + 60_000 + p.effectiveWindow()
}

func (p *modelPolicy) span() int64 {
	if p.idle == 0 {
		return never
	}
	return p.idle + p.effectiveWindow()
}

func (p *modelPolicy) lifetime() int64 {
	if p.absolute == 0 {
		return never
	}
	return p.absolute
}

func plus(timestamp, duration int64) int64 {
	if duration == never {
		return never
	}
	return timestamp + duration
}

// window is the session's touch window.
func (s *modelSession) window() int64 {
	if s.own != nil && *s.own != 0 {
		return min(s.ownWindow, s.policy.effectiveWindow())
	}
	return s.policy.effectiveWindow()
}

func (s *modelSession) idle() int64 {
	switch {
	case s.permanent:
		return 0
	case s.own != nil:
		return *s.own
	}
	return s.policy.idle
}

func (s *modelSession) inactivity() int64 {
	if s.permanent || s.parent != nil {
		return 0
	}
	return s.policy.inactivity
}

func (s *modelSession) quietEnd() int64 {
	switch {
	case s.permanent, s.parent != nil:
		return never
	case s.lapsedQuiet:
		return plus(s.activity, min(s.policy.lapsedQuietSpan, s.policy.quietSpan()))
	}
	return plus(s.activity, s.policy.quietSpan())
}

func (s *modelSession) idleEnd() int64 {
	switch {
	case s.permanent, s.own != nil && *s.own == 0:
		return never
	case s.own != nil:
		return s.lastUse + *s.own + s.ownWindow
	}
	if s.lapsed {
		return plus(s.lastUse, min(s.policy.lapsedSpan, s.policy.span()))
	}
	return plus(s.lastUse, s.policy.span())
}

func (s *modelSession) deadline() int64 { return min(s.idleEnd(), s.quietEnd(), s.absoluteEnd) }

func (m *model) alive(s *modelSession) bool {
	return s != nil && !s.revoked && !s.lapsed && !s.lapsedQuiet && !s.user.disabled && m.clock < s.deadline() &&
		(s.parent == nil || m.alive(s.parent))
}

func (m *model) find(match func(*modelSession) bool) *modelSession {
	if i := slices.IndexFunc(m.sessions, match); i >= 0 {
		return m.sessions[i]
	}
	return nil
}

func (m *model) byKey(key []byte) *modelSession {
	return m.find(func(s *modelSession) bool { return string(s.key[:]) == string(key) })
}

func (m *model) byID(id []byte) *modelSession {
	return m.find(func(s *modelSession) bool { return string(s.id[:]) == string(id) })
}

// oneClient reports whether two addresses belong to one client, such as those of an IPv6 /64.
func oneClient(a, b string) bool {
	v4 := string(make([]byte, 10)) + "\xff\xff"
	if len(a) != 16 || len(b) != 16 || strings.HasPrefix(a, v4) || strings.HasPrefix(b, v4) {
		return a == b
	}
	return a[:8] == b[:8]
}

// opened returns the session for which a key is valid at an address.
func (m *model) opened(key, address []byte) *modelSession {
	s := m.liveByKey(key)
	if s != nil && s.rejectsAddress(address) {
		return nil
	}
	return s
}

func (s *modelSession) rejectsAddress(address []byte) bool {
	return s.binding() == fsmpb.AddressBinding_ADDRESS_BINDING_STRICT && s.address != "" &&
		!oneClient(s.address, string(address))
}

// serves reports whether a session is active and visible to the proposing node.
func (m *model) serves(s *modelSession) bool {
	return m.alive(s) && m.knows(s)
}

func (m *model) knows(s *modelSession) bool { return s.node == "" || s.node == m.origin }

func (s *modelSession) binding() fsmpb.AddressBinding {
	if s.bound {
		return fsmpb.AddressBinding_ADDRESS_BINDING_STRICT
	}
	return s.policy.bind
}

// byRetired finds a rotated key and its session.
func (m *model) byRetired(key []byte) (*modelSession, *modelKey) {
	for _, s := range m.sessions {
		for _, k := range s.retired {
			if string(k.key[:]) == string(key) {
				return s, k
			}
		}
	}
	return nil, nil
}

// liveByKey finds the active session for which a key is valid.
func (m *model) liveByKey(key []byte) *modelSession {
	if s := m.byKey(key); m.serves(s) && s.value == nil {
		return s
	}
	if s, k := m.byRetired(key); k != nil && m.serves(s) && m.clock < k.until {
		return s
	}
	return nil
}

// bySupersededKey finds the active session of a key whose grace period is over.
func (m *model) bySupersededKey(key []byte) *modelSession {
	if s, k := m.byRetired(key); k != nil && m.serves(s) && m.clock >= k.until {
		return s
	}
	return nil
}

// present is opened for a command: a superseded key revokes its session.
func (m *model) present(key, address []byte, validated bool) *modelSession {
	if m.presentAnywhere(key, validated) == nil {
		return nil
	}
	return m.opened(key, address)
}

func (m *model) presentAnywhere(key []byte, validated bool) *modelSession {
	if s := m.bySupersededKey(key); s != nil && !validated {
		m.endNow(s, fsm.CauseReused)
	}
	return m.liveByKey(key)
}

func (m *model) endNow(s *modelSession, cause fsm.SessionEndCause) {
	m.byCommands = append(m.byCommands, s.endedBy(cause))
	m.removeFor(s, cause)
}

// of returns the recorded sessions that match.
func (m *model) of(match func(*modelSession) bool) (out []*modelSession) {
	for _, s := range m.sessions {
		if match(s) {
			out = append(out, s)
		}
	}
	return out
}

func (m *model) remove(s *modelSession) { m.removeFor(s, fsm.CauseRevoked) }

func (m *model) removeFor(s *modelSession, cause fsm.SessionEndCause) {
	m.removeDelegated(s)
	m.recordEnd(s, cause)
	m.sessions = slices.DeleteFunc(m.sessions, func(o *modelSession) bool { return o == s })
	m.dropIfUnused(s.user)
}

// dropIfUnused drops a user without an account or sessions.
func (m *model) dropIfUnused(u *modelUser) {
	if !u.stored && u != m.pinned && !slices.Contains(m.purges, u) &&
		m.find(func(s *modelSession) bool { return s.user == u }) == nil {
		m.floor = max(m.floor, u.lastNumber)
		delete(m.users, u.name)
		m.adopt(u)
	}
}

// apply applies an entry and returns the results of its commands and what it ended.
func (m *model) apply(
	index uint64,
	clock int64,
	commands []*fsmpb.Command,
) (results []*fsmpb.Result, ended []fsm.EndedSession) {
	m.index, m.clock, m.spare, m.byCommands = index, max(m.clock, clock), 4*m.ends, nil
	m.repeats = slices.DeleteFunc(m.repeats, func(r *modelRepeat) bool { return m.clock >= r.made+600_000 })
	m.pruneCounters()
	m.pruneChallenges()
	if m.open() {
		m.gracesUntil = m.clock
	}
	budget := m.ends
	if m.entryEnds > 0 {
		budget = m.entryEnds
	}
	for budget > 0 && m.open() {
		before := len(m.sessions)
		e, more := m.endOne()
		budget -= max(1, before-len(m.sessions))
		if !more {
			break
		}
		if e != nil {
			ended = append(ended, *e)
		}
	}
	for _, c := range commands {
		r := &fsmpb.Result{}
		m.do(c, r)
		results = append(results, r)
	}
	return results, append(ended, m.byCommands...)
}

// endOne performs one removal step, which may remove no session.
func (m *model) endOne() (*fsm.EndedSession, bool) {
	due := m.of(func(s *modelSession) bool { return s.deadline() <= m.clock })
	if len(due) > 0 {
		s := slices.MinFunc(due, func(a, b *modelSession) int {
			return cmp.Or(cmp.Compare(a.deadline(), b.deadline()), bytes.Compare(a.id[:], b.id[:]))
		})
		return m.end(s, m.endCause(s)), true
	}
	if len(m.purges) == 0 && len(m.orphans) > 0 {
		m.dropIfUnused(m.orphans[0])
		return nil, true
	}
	if len(m.purges) == 0 {
		return nil, false
	}
	u := m.purges[0]
	for _, permanent := range []bool{false, true} {
		s := m.find(func(s *modelSession) bool { return s.user == u && s.revoked && s.permanent == permanent })
		if s != nil {
			return m.end(s, fsm.CauseUser), true
		}
	}
	m.purges = m.purges[1:]
	m.dropIfUnused(u)
	return nil, true
}

// endCause returns why a session has ended.
func (m *model) endCause(s *modelSession) fsm.SessionEndCause {
	if s.deadline() > m.clock {
		return fsm.CauseUser
	}
	switch s.deadline() {
	case s.absoluteEnd:
		return fsm.CauseAbsolute
	case s.idleEnd():
		return fsm.CauseIdle
	}
	return fsm.CauseInactive
}

func (m *model) end(s *modelSession, cause fsm.SessionEndCause) *fsm.EndedSession {
	e := s.endedBy(cause)
	m.removeFor(s, cause)
	return &e
}

func (s *modelSession) endedBy(cause fsm.SessionEndCause) fsm.EndedSession {
	return fsm.EndedSession{
		ID: s.id, Number: s.number, User: s.user.name, Cause: cause, DeadlineMS: zeroIfNever(s.deadline()),
	}
}

func zeroIfNever(timestamp int64) int64 {
	if timestamp == never {
		return 0
	}
	return timestamp
}

// markRevoked revokes a user's permanent or other sessions, except one.
func (m *model) markRevoked(u *modelUser, permanent bool, except *modelSession) (revokedCount uint64) {
	for _, s := range m.sessions {
		if s.user == u && s.permanent == permanent && s != except && !s.revoked {
			s.revoked = true
			revokedCount++
		}
	}
	if revokedCount > 0 && !slices.Contains(m.purges, u) {
		m.purges = append(m.purges, u)
	}
	return revokedCount
}

func (m *model) nextVersion() uint64 {
	m.version = max(m.version+1, m.index)
	return m.version
}

// nextDeadline is the expected result of NextDeadlineMS.
func (m *model) nextDeadline() (int64, bool) {
	if m.open() && len(m.purges)+len(m.orphans) > 0 {
		return m.clock, true
	}
	first := never
	for _, s := range m.sessions {
		if !m.open() {
			break
		}
		first = min(first, s.deadline())
		for _, k := range s.retired {
			if k.until > m.gracesUntil { // a test has few, so all expired ones are erased at once
				first = min(first, k.until)
			}
		}
	}
	for _, s := range m.secrets {
		first = min(first, s.end())
	}
	return first, first != never
}
