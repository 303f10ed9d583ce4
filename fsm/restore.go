package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Restore replaces the state with a snapshot, which it reads exactly to its end. It builds the new state first, with
// bounded extra memory, so the old state is kept on error.
func (m *Machine) Restore(r io.Reader) error {
	b := &snapshotRestorer{state: emptyState(m.seed)}
	if err := b.readSnapshot(r); err != nil {
		return fmt.Errorf("restore state: %w", err)
	}
	b.events, b.removed, b.listeners = m.events, m.state.removed, m.listeners
	m.withWriteLock(func() {
		m.state = b.state
		m.phase.Store(uint32(b.migration.phase))
		m.restores++
		m.listeners.notifyMissedEvents()
	})
	return nil
}

// snapshotRestorer builds a state from a snapshot. Checksums detect corruption, but it validates every record all the
// same, and rejects a state that no log can produce.
type snapshotRestorer struct {
	*state
	// from the snapshot header; kept separately because sessions.lastSeq tracks the last restored session until the
	// restore ends
	lastSeq        uint64
	lastUserSerial uint64   // of the last restored user
	purges         []uint32 // the users whose revoked sessions await removal
	records        recordDecoder
}

func (b *snapshotRestorer) readSnapshot(r io.Reader) error {
	count := 0
	err := block.Read(r, func(kind block.RecordKind, record []byte) error {
		if count++; (kind == block.Header) != (count == 1) || !b.restoreRecord(kind, record) {
			return fmt.Errorf("snapshot is corrupt: record %d, of kind %d, is invalid", count, kind)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return b.finish()
}

// restoreRecord reports whether a record is valid, as do the methods that it calls. After false the state is unusable.
func (b *snapshotRestorer) restoreRecord(kind block.RecordKind, record []byte) bool {
	switch kind {
	case block.Header:
		return unmarshalInto(record, b.restoreHeader)
	case block.Chunks:
		return unmarshalInto(record, b.restoreCommandChunk)
	case block.Users:
		m, ok := b.records.decodeUser(record)
		return ok && b.restoreUser(m)
	case block.Sessions:
		m, ok := b.records.decodeSession(record)
		return ok && b.restoreSession(m)
	case block.Keys:
		return unmarshalInto(record, b.restoreKey)
	case block.Tombstones:
		return unmarshalInto(record, b.restoreTombstone)
	}
	return unmarshalInto(record, func(m *fsmpb.ExpiringRecord) bool { return b.restoreTTLMapRecord(kind, m) })
}

func allValid[T any](all []T, valid func(T) bool) bool {
	return !slices.ContainsFunc(all, func(v T) bool { return !valid(v) })
}

func (b *snapshotRestorer) restoreHeader(h *fsmpb.SnapshotHeader) bool {
	cluster, err := b.decodeClusterConfig(h.Cluster, snapshotBounds)
	switch {
	case err != nil || !validTime(h.ClockMs) || h.FormatLevel == 0 || h.FormatLevel > SupportedFormatLevel,
		h.History == 0 || len(h.PolicyStates) != len(cluster.policies) || len(h.SealHolders) > contract.MaxSealHolders,
		max(h.Index, h.History, h.LastSeq, h.UserSerial, h.PurgeTurn, h.AttemptSerial) > snapshotBounds.counter:
		return false
	}
	b.index, b.clock, b.level, b.history = h.Index, h.ClockMs, h.FormatLevel, h.History
	b.lastSeq, b.users.serial, b.users.purgeTurn, b.attemptSerial = h.LastSeq, h.UserSerial, h.PurgeTurn, h.AttemptSerial
	b.smallest = NodeMemory{Node: h.SmallestNode, Bytes: h.SmallestNodeBytes}
	b.installClusterConfig(h.Cluster, cluster)
	return (b.smallest == NodeMemory{} || b.smallest.valid()) && b.restoreMigration(h.Migration) &&
		allValid(h.PolicyStates, b.restorePolicyState) && allValid(h.Leases, b.restoreTaskLease) &&
		allValid(h.Activity, b.restoreActivityInterval) && b.restoreDeclaredKeyIDs(h.DeclaredKeyIds) &&
		allValid(h.SealHolders, b.putNodeSealKeyReport) && len(b.seals.holders) == len(h.SealHolders) &&
		allValid(h.ChallengeSecrets, b.restoreChallengeSecret)
}

func (b *snapshotRestorer) restorePolicyState(m *fsmpb.PolicyState) bool {
	p, steps, err := b.decodeLifetimeHistory(m.Revisions, snapshotBounds)
	if err != nil || m.LatestCreationMs < 0 || m.LatestCreationMs > snapshotBounds.createdMS {
		return false
	}
	p.steps, p.latestCreationMS = steps, m.LatestCreationMs
	return p.uses.restoreExpiredCutoff(m.Idle, b.clock) && p.activities.restoreExpiredCutoff(m.Inactivity, b.clock)
}

func (b *snapshotRestorer) restoreChallengeSecret(m *fsmpb.PutChallengeSecret) bool {
	_, duplicate := b.challengeSecretForHour(m.HourMs)
	secret, err := b.parseChallengeSecret(m)
	b.addChallengeSecret(secret)
	return err == nil && !duplicate
}

func (b *snapshotRestorer) restoreUser(m *fsmpb.SnapshotUser) bool {
	u, err := b.decodeUser(m.User, snapshotBounds)
	switch {
	case err != nil || b.findUser(u.name) != 0 || b.checkUserCapacity(1, int(boolToByte(u.application != nil))) != nil,
		m.Serial <= b.lastUserSerial || m.Serial > b.users.serial || !validTime(m.CreatedMs),
		max(m.NotBefore, m.PermanentNotBefore) > b.lastSeq+1 || max(m.Exempt, m.PermanentExempt) > b.lastSeq,
		m.PurgeTurn > b.users.purgeTurn:
		return false
	}
	b.lastUserSerial, u.rec.createdMS = m.Serial, m.CreatedMs
	b.setRevocations(&u.rec, userRevocations{
		bulkRevocation{m.NotBefore, m.Exempt}, bulkRevocation{m.PermanentNotBefore, m.PermanentExempt}, m.PurgeTurn,
	})
	if slot := b.insertUser(&u, m.Serial); m.PurgeTurn != 0 {
		b.purges = append(b.purges, slot)
	}
	return true
}

func (b *snapshotRestorer) restoreSession(m *fsmpb.SnapshotSession) bool {
	if m.Seq <= b.sessions.lastSeq || m.Seq > b.lastSeq {
		return false
	}
	n, err := b.decodeSession(m.Session, snapshotBounds)
	if err != nil || b.findByID(n.rec.id) != 0 || new(sessionImportBatch).check(b.state, &n) != nil ||
		n.rec.createdMS > b.policies.byIndex[n.rec.policy].latestCreationMS {
		return false
	}
	r := b.sessions.recs.At(b.insertSession(&n, m.Seq))
	u := b.users.recs.At(r.user)
	if b.isBulkRevoked(u, r) {
		return b.hasRevokedSessionsToPurge(u)
	}
	return !u.isDisabled()
}

func (b *snapshotRestorer) restoreKey(m *fsmpb.StoredKey) bool {
	k, ok := b.parseImportedKey(m, importedKey{})
	if ok = ok && !k.duplicate; ok {
		b.putPlainKey(k.app, k.db, k.item)
	}
	return ok
}

func (b *snapshotRestorer) restoreTombstone(m *fsmpb.Tombstone) bool {
	t, ok := decodeTombstone(m)
	return ok && m.Seq <= b.lastSeq && restoreTTLMapEntry(b.tombstoneTableFor(t), t, contract.MaxTombstones)
}

func (b *snapshotRestorer) restoreTTLMapRecord(kind block.RecordKind, m *fsmpb.ExpiringRecord) bool {
	key, ok := parseKeyHash(m.Key)
	if !ok || m.ExpiryMs < 0 {
		return false
	}
	within := func(ttl time.Duration) bool { return m.ExpiryMs <= b.clock+ttl.Milliseconds() }
	counter, keyOnly := decodeThrottleKey(key), ttlmap.Entry[struct{}]{Key: key, ExpiryMS: m.ExpiryMs}
	validCounter := counter.valid() && counter.encode() == key
	switch kind {
	case block.Idempotency:
		body, ok := parseKeyHash(m.Digest)
		e := ttlmap.Entry[loginIdempotencyRecord]{
			Key: key, ExpiryMS: m.ExpiryMs, Value: loginIdempotencyRecord{body, m.Number},
		}
		return ok && m.Number <= b.lastSeq && within(contract.IdempotencyLifetime) &&
			restoreTTLMapEntry(b.idem, e, contract.MaxIdempotencyRecords)
	case block.Attempts:
		e := ttlmap.Entry[uint64]{Key: key, ExpiryMS: m.ExpiryMs, Value: m.Number}
		return validCounter && m.Number > 0 && m.Number <= b.attemptSerial && within(contract.MaxAttemptWindow) &&
			restoreTTLMapEntry(b.attempts, e, contract.MaxAttemptCounters)
	case block.KnownNetworks:
		return validCounter && counter.user&attemptBySubnet == 0 && within(contract.KnownNetworkLifetime) &&
			restoreTTLMapEntry(b.knownNetworks, keyOnly, contract.MaxKnownNetworks)
	case block.UsedChallenges:
		return within(time.Hour+contract.ChallengeLifetime) &&
			restoreTTLMapEntry(b.usedChallenges, keyOnly, contract.MaxUsedChallenges)
	case block.LogoutTokens:
		return within(contract.MaxLogoutTokenLifetime) && restoreTTLMapEntry(b.logouts, keyOnly, contract.MaxLogoutTokens)
	}
	return false
}

// restoreTTLMapEntry inserts an entry, and reports whether that neither replaced nor evicted another one.
func restoreTTLMapEntry[V any](table *ttlmap.Map[V], e ttlmap.Entry[V], maxLen int) bool {
	before := table.Len()
	table.Put(e, maxLen)
	return table.Len() > before
}

// finish runs the checks that need the complete restored state. It also queues for cleanup the users with revoked
// sessions that await removal, and imported users without a session.
func (b *snapshotRestorer) finish() error {
	if b.level == 0 {
		return errors.New("snapshot is corrupt: it has no header")
	}
	turn := func(slot uint32) uint64 { return b.revocationsOf(b.users.recs.At(slot)).purgeTurn }
	slices.SortFunc(b.purges, func(x, y uint32) int { return cmp.Compare(turn(x), turn(y)) })
	for i, slot := range b.purges {
		if i > 0 && turn(slot) == turn(b.purges[i-1]) {
			return errors.New("snapshot is corrupt: two users have the same position in the purge queue")
		}
		b.queueRevokedSessionPurge(slot)
	}
	for slot := uint32(1); slot < b.users.recs.Len; slot++ {
		if u := b.users.recs.At(slot); u.outlivesSessions() || b.hasRevokedSessionsToPurge(u) ||
			b.users.links.At(slot).hasSessions() {
			continue
		}
		if b.migration.origin == "" {
			return errors.New("snapshot is corrupt: a user has neither an account nor a session")
		}
		b.addOrphanUser(slot)
	}
	b.sessions.lastSeq = b.lastSeq
	return nil
}

// Limits on the number of fields in a snapshot record, at any depth. A field of two bytes can decode to a message of a
// hundred, so the size of a block alone does not bound the memory that a forged record takes.
const (
	// maxHeaderFields is the field limit of the snapshot header: three fields per stored lifetime of each policy, plus 25%
	// for everything else.
	maxHeaderFields = contract.MaxPolicies * maxStoredLifetimes * 3 * 5 / 4
	// maxRecordFields is the field limit of all records but the header: four times the maximum element count of a Redis
	// key record, the largest of them.
	maxRecordFields = 4 * keyRecordBytes / keyspace.ElementCost
)

// unmarshalInto decodes a record for restore. It uses the standard decoder, which validates UTF-8.
func unmarshalInto[M any, P interface {
	*M
	proto.Message
}](record []byte, restore func(P) bool) bool {
	m := P(new(M))
	return isWithinProtoFieldLimit(record, m) && proto.UnmarshalOptions{Merge: true}.Unmarshal(record, m) == nil &&
		restore(m)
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
}

func (d *recordDecoder) decodeUser(record []byte) (*fsmpb.SnapshotUser, bool) {
	m, u := &d.snapshotUser, &d.storedUser
	*m, *u = fsmpb.SnapshotUser{User: u}, fsmpb.StoredUser{}
	if !isWithinProtoFieldLimit(record, m) || m.UnmarshalVT(record) != nil {
		return nil, false
	}
	app := u.Account.GetApplication()
	return m, utf8.ValidString(u.Name) && utf8.ValidString(u.Account.GetPasswordHash()) &&
		allValid(u.Preferences, hasUTF8Name) && (app == nil || validateProtoMessage(app.ProtoReflect()) == nil) &&
		(u.SecondFactors == nil || validateProtoMessage(u.SecondFactors.ProtoReflect()) == nil)
}

func (d *recordDecoder) decodeSession(record []byte) (*fsmpb.SnapshotSession, bool) {
	m, s := &d.snapshotSession, &d.storedSession
	*m = fsmpb.SnapshotSession{Session: s}
	*s = fsmpb.StoredSession{KeyHash: s.KeyHash[:0], Id: s.Id[:0], Address: s.Address[:0], Attributes: s.Attributes[:0]}
	if !isWithinProtoFieldLimit(record, m) || m.UnmarshalVT(record) != nil {
		return nil, false
	}
	return m, utf8.ValidString(s.UserAgent) && utf8.ValidString(s.Value.GetPrefix()) && allValid(s.Attributes, hasUTF8Name)
}

func hasUTF8Name(a *fsmpb.Attribute) bool { return utf8.ValidString(a.Name) }

// isWithinProtoFieldLimit reports whether a record of m's type has few enough fields to be decoded. It does not scan a
// record that is too short to exceed the limit.
func isWithinProtoFieldLimit(record []byte, m proto.Message) bool {
	limit := maxRecordFields
	if _, isHeader := m.(*fsmpb.SnapshotHeader); isHeader {
		limit = maxHeaderFields
	}
	return len(record) <= limit || remainingProtoFieldBudget(record, m.ProtoReflect().Descriptor(), limit) >= 0
}

// remainingProtoFieldBudget subtracts the fields of an encoded message from budget. Each byte of a packed list counts
// as a field. The result is negative if the budget is exceeded or the message is malformed.
func remainingProtoFieldBudget(data []byte, message protoreflect.MessageDescriptor, budget int) int {
	for ; len(data) > 0 && budget >= 0; budget-- {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return -1
		}
		if f := message.Fields().ByNumber(number); f != nil && wireType == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(data)
			payload, _ := protowire.ConsumeBytes(data[tagSize:])
			switch {
			case f.Message() != nil:
				budget = remainingProtoFieldBudget(payload, f.Message(), budget)
			case f.IsPacked():
				budget -= len(payload)
			}
		}
		data = data[size:]
	}
	return budget
}
