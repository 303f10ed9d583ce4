package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/entry"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// ErrStateLost means that Restore has failed after it discarded the old state. The process must exit: the Machine stays
// locked, because a reader would take a partial state for logouts.
var ErrStateLost = errors.New("the old state is already discarded")

// Restore replaces the state with a snapshot, which it reads exactly to its end. The error for an invalid record names
// its position and kind, the field and the reason.
//
// Two states need not fit into memory. Once it has accepted the snapshot's header, Restore cancels the running
// snapshots and discards a state that has applied an entry. Reads then block until it returns, and any error wraps
// ErrStateLost. The caller should therefore verify r's checksums first (see CopySnapshot), and reject requests while
// Summary.Loading is set. After any other error, the state is unchanged.
func (m *Machine) Restore(r io.Reader) error {
	b := &snapshotRestorer{state: emptyState(m.seed, m.observers)}
	loading := m.Summary()
	loading.Loading = true
	m.summary.Store(&loading)
	discarded := false
	if stateOf(m).index > 0 {
		b.onHeader = func() {
			m.lockAndDiscardState()
			discarded = true
		}
	}
	err := b.readRecords(r)
	if err == nil {
		err = b.finish()
	}
	switch {
	case err != nil && discarded:
		return fmt.Errorf("restore state: %w, and %w", err, ErrStateLost)
	case err != nil:
		m.withWriteLock(m.publishSummary)
		return fmt.Errorf("restore state: %w", err)
	case !discarded:
		m.mu.Lock()
	}
	defer m.mu.Unlock()
	m.current = b.state
	m.appKeys.clear()
	m.publishSummary()
	m.restores++
	m.observers.listeners.NotifyGap()
	return nil
}

func (m *Machine) lockAndDiscardState() {
	m.mu.Lock()
	stateOf(m).cancelSnapshots()
	stateOf(m).applications.InterruptRuns()
	m.current = nil
	m.appKeys.clear()
}

// CopySnapshot copies a snapshot, which it reads exactly to its end, and verifies its version and checksums.
func CopySnapshot(w io.Writer, r io.Reader) error {
	return block.Read(io.TeeReader(r, w), func(block.RecordKind, []byte) error { return nil })
}

// snapshotRestorer builds a state from a snapshot. Checksums detect corruption, but it validates every record all the
// same, and rejects a state that no log can produce. After an error the state is unusable.
type snapshotRestorer struct {
	*state
	decoders  table.Decoders // nil until the header is read
	overrides table.Decoders // replace some of decoders; may be nil
	onHeader  func()         // is called once the header is accepted; may be nil
	records   recordDecoder
	// lastSeq is that of the header. Until the restore ends, sessions.lastSeq is that of the last restored session.
	lastSeq        uint64
	lastUserSerial uint64     // of the last restored user
	purges         []userSlot // the users whose revoked sessions await removal
}

func (b *snapshotRestorer) readRecords(r io.Reader) error {
	count := 0
	err := block.Read(r, func(kind block.RecordKind, record []byte) error {
		count++
		if err := b.restoreRecord(kind, record); err != nil {
			return fmt.Errorf("snapshot is corrupt: record %d (%v): %s: %s", count, kind, err.Field, err.Message)
		}
		return nil
	})
	if err == nil && b.decoders == nil {
		return errors.New("snapshot is corrupt: it has no header")
	}
	return err
}

func (b *snapshotRestorer) restoreRecord(kind block.RecordKind, record []byte) *session.Error {
	if b.decoders == nil {
		if kind != block.Header {
			return session.Invalid("kind", "the first record must be the header")
		}
		return b.restoreHeader(record)
	}
	decode := b.decoders[kind]
	if decode == nil {
		return session.Invalid("kind", "is unknown, or that of a second header")
	}
	return decode(record)
}

// maxHeaderFields is the field limit of the snapshot header: three fields per stored lifetime of each policy, plus 25%
// for everything else.
const maxHeaderFields = contract.MaxPolicies * maxStoredLifetimes * 3 * 5 / 4

func (b *snapshotRestorer) restoreHeader(record []byte) *session.Error {
	h := &fsmpb.SnapshotHeader{}
	if err := block.Unmarshal(record, h, maxHeaderFields); err != nil {
		return session.Invalid("record", "%v", err)
	}
	if err := b.restoreCounters(h); err != nil {
		return err
	}
	cluster, err := b.decodeClusterConfig(h.Cluster, snapshotBounds)
	if err != nil {
		return check.Within("cluster", err)
	}
	b.installClusterConfig(h.Cluster, cluster)
	if err := b.restoreMigration(h.Migration); err != nil {
		return check.Within("migration", err)
	}
	if err := b.restorePolicies(cluster.policies, h.PolicyStates); err != nil {
		return err
	}
	decoders, err := b.registry.Restore(h)
	if err != nil {
		return err
	}
	decoders[block.Users] = b.restoreUser
	decoders[block.Sessions] = b.restoreSession
	maps.Copy(decoders, b.overrides)
	b.decoders = decoders
	if b.onHeader != nil {
		b.onHeader()
	}
	return nil
}

// restorePolicies gives each policy its former index and state. Both lists are in the same order.
func (b *snapshotRestorer) restorePolicies(policies []*policy, states []*fsmpb.PolicyState) *session.Error {
	if len(states) != len(policies) {
		return session.Invalid("policy_states", "has %d elements for %d policies", len(states), len(policies))
	}
	b.policies = policyTable{}
	for i, m := range states {
		if m.Index >= contract.MaxPolicies || b.policies.at(uint8(m.Index)) != nil {
			return session.Invalid("policy_states.index", "is out of range, or that of another policy")
		}
		b.policies.addAt(int(m.Index), policies[i])
		if err := b.restorePolicyState(m); err != nil {
			return check.Within("policy_states", err)
		}
	}
	return nil
}

func (b *snapshotRestorer) restoreCounters(h *fsmpb.SnapshotHeader) *session.Error {
	if h.FormatLevel > SupportedFormatLevel {
		return session.Invalid("format_level", "is %d, this release supports %d", h.FormatLevel, SupportedFormatLevel)
	}
	b.index = h.Index
	b.ClockMS = h.ClockMs
	b.WallOffset = WallOffset(h.WallOffsetMs)
	b.level = h.FormatLevel
	b.history = h.History
	b.lastSeq = h.LastSeq
	b.users.serial = h.UserSerial
	b.users.purgeTurn = h.PurgeTurn
	return cmp.Or(
		check.Range("index", h.Index, 0, check.MaxCounter),
		check.Time("clock_ms", h.ClockMs),
		check.Range("wall_offset_ms", h.WallOffsetMs, -check.MaxClockMS, check.MaxClockMS),
		check.Range("format_level", h.FormatLevel, 1, SupportedFormatLevel),
		check.Range("history", h.History, 1, check.MaxCounter),
		check.Range("last_seq", h.LastSeq, 0, check.MaxCounter),
		check.Range("user_serial", h.UserSerial, 0, check.MaxCounter),
		check.Range("purge_turn", h.PurgeTurn, 0, check.MaxCounter),
	)
}

func (b *snapshotRestorer) restorePolicyState(m *fsmpb.PolicyState) *session.Error {
	p, lifetimes, err := b.policies.decodeRevisions(m.Revisions, snapshotBounds)
	if err != nil {
		return err
	}
	if err := check.Range("latest_creation_ms", m.LatestCreationMs, 0, snapshotBounds.createdMS); err != nil {
		return err
	}
	p.pastLifetimes = lifetimes
	p.latestCreationMS = m.LatestCreationMs
	if err := p.idleTimeout.restoreLapse(m.Idle, b.ClockMS); err != nil {
		return check.Within("idle", err)
	}
	return check.Within("inactivity", p.inactivityTimeout.restoreLapse(m.Inactivity, b.ClockMS))
}

func (b *snapshotRestorer) restoreUser(record []byte) *session.Error {
	m, err := b.records.decodeUser(record)
	if err != nil {
		return err
	}
	u, err := b.decodeUser(m.User, snapshotBounds)
	if err != nil {
		return err
	}
	err = cmp.Or(
		check.That("user", b.users.find(u.name) == 0, "occurs twice"),
		b.checkUserCapacity(u),
		check.Range("serial", m.Serial, b.lastUserSerial+1, b.users.serial),
		check.Time("created_ms", m.CreatedMs),
		check.Range("not_before", m.NotBefore, 0, b.lastSeq+1),
		check.Range("exempt", m.Exempt, 0, b.lastSeq),
		check.Range("permanent_not_before", m.PermanentNotBefore, 0, b.lastSeq+1),
		check.Range("permanent_exempt", m.PermanentExempt, 0, b.lastSeq),
		check.Range("purge_turn", m.PurgeTurn, 0, b.users.purgeTurn),
	)
	if err != nil {
		return err
	}
	b.lastUserSerial = m.Serial
	u.rec.createdMS = m.CreatedMs
	b.users.setRevocations(&u.rec, userRevocations{
		sessions:  bulkRevocation{m.NotBefore, m.Exempt},
		permanent: bulkRevocation{m.PermanentNotBefore, m.PermanentExempt},
		purgeTurn: m.PurgeTurn,
	})
	slot := b.insertUser(&u, m.Serial)
	if m.PurgeTurn != 0 {
		b.purges = append(b.purges, slot)
	}
	return nil
}

func (b *snapshotRestorer) restoreSession(record []byte) *session.Error {
	m, err := b.records.decodeSession(record)
	if err != nil {
		return err
	}
	n, err := b.decodeSession(m.Session, snapshotBounds)
	if err != nil {
		return err
	}
	err = cmp.Or(
		check.Range("seq", m.Seq, b.sessions.lastSeq+1, b.lastSeq),
		check.That("id", b.sessions.findByID(n.rec.id) == 0, "occurs twice"),
		check.Range("created_ms", n.rec.createdMS, 0, b.policies.at(n.rec.policy).latestCreationMS),
		new(sessionImportBatch).check(b.state, &n),
	)
	if err != nil {
		return err
	}
	r := b.sessions.at(b.insertSession(&n, m.Seq))
	u := b.users.at(r.user)
	if b.users.isBulkRevoked(u, r) {
		isQueued := b.users.hasRevokedSessionsToPurge(u)
		return check.That("user", isQueued, "has revoked the session, but is not queued for a purge")
	}
	return check.That("user", !u.isDisabled(), "is disabled, but the session is not revoked")
}

// finish completes the last plain key, runs the checks that need the complete state, and rebuilds the purge queue and
// the list of orphans.
func (b *snapshotRestorer) finish() error {
	if err := b.applications.FinishRestore(); err != nil {
		return fmt.Errorf("snapshot is corrupt: last record (%v): %s: %s", block.Keys, err.Field, err.Message)
	}
	turn := func(slot userSlot) uint64 { return b.users.revocationsOf(b.users.at(slot)).purgeTurn }
	slices.SortFunc(b.purges, func(x, y userSlot) int { return cmp.Compare(turn(x), turn(y)) })
	for i, slot := range b.purges {
		if i > 0 && turn(slot) == turn(b.purges[i-1]) {
			return fmt.Errorf("snapshot is corrupt: purge_turn: two users have the position %d", turn(slot))
		}
		b.users.queuePurge(slot)
	}
	for slot := userSlot(1); slot < b.users.recs.Len; slot++ {
		if b.users.isInUse(slot) {
			continue
		}
		if b.migration.origin == "" {
			return errors.New("snapshot is corrupt: a user has neither an account nor a session")
		}
		b.users.addOrphan(slot)
	}
	b.sessions.lastSeq = b.lastSeq
	return nil
}

// recordDecoder decodes the bulk of a snapshot, users and sessions, without reflection and into reused messages. A
// message is valid until the next call.
//
// The vtprotobuf decoder accepts invalid UTF-8, so recordDecoder checks each string that is neither looked up nor
// validated later. Tests corrupt every string to find what is missing here.
type recordDecoder struct {
	snapshotUser    fsmpb.SnapshotUser
	storedUser      fsmpb.StoredUser
	snapshotSession fsmpb.SnapshotSession
	storedSession   fsmpb.StoredSession
	storedValue     fsmpb.StoredValue
}

func (d *recordDecoder) decodeUser(record []byte) (*fsmpb.SnapshotUser, *session.Error) {
	m, u := &d.snapshotUser, &d.storedUser
	*m = fsmpb.SnapshotUser{User: u}
	*u = fsmpb.StoredUser{}
	if err := unmarshalVT(record, m); err != nil {
		return nil, err
	}
	if app := u.Account.GetApplication(); app != nil && entry.ValidateMessage(app) != nil {
		return nil, session.Invalid("application", "has an unknown field, or text that is not valid UTF-8")
	}
	if u.SecondFactors != nil && entry.ValidateMessage(u.SecondFactors) != nil {
		return nil, session.Invalid("second_factors", "has an unknown field, or text that is not valid UTF-8")
	}
	return m, cmp.Or(
		check.UTF8("name", u.Name),
		check.UTF8("password_hash", u.Account.GetPasswordHash()),
		checkAttributeNames("preferences.name", u.Preferences),
	)
}

func (d *recordDecoder) decodeSession(record []byte) (*fsmpb.SnapshotSession, *session.Error) {
	m, s, v := &d.snapshotSession, &d.storedSession, &d.storedValue
	*m = fsmpb.SnapshotSession{Session: s}
	*s = fsmpb.StoredSession{
		KeyHash: s.KeyHash[:0], Id: s.Id[:0], Address: s.Address[:0], Attributes: s.Attributes[:0], Value: v,
	}
	*v = fsmpb.StoredValue{Name: v.Name[:0], Value: v.Value[:0]}
	if err := unmarshalVT(record, m); err != nil {
		return nil, err
	}
	if v.SizeVT() == 0 { // the record has none
		s.Value = nil
	}
	return m, cmp.Or(
		check.UTF8("user_agent", s.UserAgent),
		checkAttributeNames("attributes.name", s.Attributes),
	)
}

func unmarshalVT(record []byte, m interface {
	proto.Message
	UnmarshalVT([]byte) error
}) *session.Error {
	err := block.CheckFieldCount(record, m, block.MaxRecordFields)
	if err == nil {
		err = m.UnmarshalVT(record)
	}
	if err != nil {
		return session.Invalid("record", "%v", err)
	}
	return nil
}

func checkAttributeNames(field string, attributes []*fsmpb.Attribute) *session.Error {
	for _, a := range attributes {
		if err := check.UTF8(field, a.Name); err != nil {
			return err
		}
	}
	return nil
}
