package fsm

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// Snapshot is the state at one point of the log. It is written in an order that the log alone decides, so that its
// bytes are the same on every node.
type Snapshot struct {
	meta     meta
	smallest NodeMemory
	staging  staging
	policies []frozenPolicy // in the order of their names
	users    mem.Frozen[userRec]
	sessions mem.Frozen[sessionRec]
	owners   []*ownerNode
	logouts  mem.Frozen[timedName]
	idem     mem.Frozen[idempotencyRec]
	attempts mem.Frozen[attemptRec]
	networks mem.Frozen[attemptRec] // known ones
	seals    seals
	secrets  []challengeSecret
	used     mem.Frozen[usedChallenge]
	spaces   []*space
	tables   []frozenTable
	arena    mem.FrozenArena

	tombstones, bans mem.Frozen[timedName]

	accounts, recorded int // users with an account, and sessions

	generation uint64
	sharing    *mem.Snapshots
	released   atomic.Bool
}

// meta is the part of the state that is no table.
type meta struct {
	index, clock, level, history, version uint64
	lastSeq, userSerial, floor            uint64
	purgeTurn, idempotencySerial          uint64
	attemptSerial, challengeSerial        uint64
	lastSealKey                           uint64
	maxSessions, onLimit, limitsVersion   uint64
	moving                                moving
	leases                                []lease
	activity                              activity
}

type frozenPolicy struct {
	index uint8
	session.Policy
	uses, activities timer
	latestCreationMS int64
	steps            []lifetimeStep
}

// Snapshot freezes the state for writing without stopping later applies: it copies directories of chunks, no sessions.
// The caller must Release it.
func (m *Machine) Snapshot() *Snapshot {
	s := m.state
	snap := &Snapshot{
		meta: meta{
			index: s.index, clock: uint64(s.clock), level: uint64(s.level), history: s.history, version: s.version,
			lastSeq: s.sessions.lastSeq, userSerial: s.users.serial, floor: s.users.floor,
			purgeTurn: s.users.purgeTurn, idempotencySerial: s.idem.serial,
			attemptSerial: s.attempts.serial, challengeSerial: s.challenges.serial, lastSealKey: uint64(s.seals.last),
			maxSessions: uint64(s.limits.MaxSessions),
			onLimit:     uint64(onLimitByte(s.limits.OnLimit)), limitsVersion: s.limits.Version,
			moving: s.moving, leases: slices.Clone(s.leases), activity: s.activity.clone(),
		},
		smallest: s.smallest, staging: slices.Clone(s.staging),
		users: s.users.recs.Freeze(), sessions: s.sessions.recs.Freeze(), owners: s.sessions.nodes.all,
		idem: s.idem.recs.Freeze(), attempts: s.attempts.recs.Freeze(), arena: s.arena.Freeze(),
		networks: s.knownNetworks.recs.Freeze(),
		logouts:  s.sessions.logouts.recs.Freeze(),
		spaces:   s.sessions.spaces, tables: s.freezeTables(),
		tombstones: s.sessions.tombstones.recs.Freeze(), bans: s.sessions.bans.recs.Freeze(),
		seals:   seals{keys: slices.Clone(s.seals.keys), holders: s.seals.holders},
		secrets: s.challenges.secrets, used: s.challenges.used.Freeze(),
		accounts: s.users.accounts.Len(), recorded: s.sessions.n,
		sharing: &s.sharing, generation: s.sharing.Begin(),
	}
	for _, i := range s.policies.sorted() {
		p := s.policies.byIndex[i]
		snap.policies = append(snap.policies, frozenPolicy{i, p.Policy, p.uses, p.activities, p.latestCreationMS, p.steps})
	}
	return snap
}

// Release lets the state use again what the snapshot has kept from change. It may be called more than once, on any
// goroutine, but not while WriteTo runs.
func (s *Snapshot) Release() {
	s.released.Store(true)
	s.sharing.End(s.generation)
}

// Index is the log index of the last entry that the snapshot holds.
func (s *Snapshot) Index() uint64 { return s.meta.index }

// ClockMS is the replicated clock at that entry.
func (s *Snapshot) ClockMS() int64 { return int64(s.meta.clock) }

// Accounts is how many users with an account the snapshot holds.
func (s *Snapshot) Accounts() int { return s.accounts }

// Sessions is how many sessions the snapshot holds. The time of some may be over.
func (s *Snapshot) Sessions() int { return s.recorded }

// WriteTo streams the snapshot. It runs concurrently with Apply and never blocks it. It needs 16 bytes of memory a
// session for their order.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	if s.released.Load() {
		return 0, errors.New("write snapshot: it has been released")
	}
	b := newBlockWriter(w)
	b.record(blockMeta, s.meta.append)
	s.writeSeals(b)
	s.smallest.write(b)
	s.staging.write(b)
	var ordinals [session.MaxPolicies]uint8
	for i, p := range s.policies {
		ordinals[p.index] = uint8(i)
		b.record(blockPolicies, p.append)
	}
	users := s.writeUsers(b, &ordinals)
	s.writeSessions(b, users, &ordinals)
	s.writeIdempotency(b)
	s.writeAttempts(b)
	s.writeKnownNetworks(b)
	s.writeChallenges(b)
	s.writeKeys(b)
	s.writeTimedNames(b)
	return b.trailer()
}

// place is a record's position in the order of the snapshot.
type place struct {
	order uint64
	slot  uint32
}

// inOrder lists the records in use, in the order that the log gave them.
func inOrder[T any](f mem.Frozen[T], order func(*T) uint64) []place {
	places := make([]place, 0, f.Len) // at once: growing would cost the applies beside it more than what stays unused
	for i := uint32(1); i < f.Len; i++ {
		if o := order(f.At(i)); o != 0 {
			places = append(places, place{o, i})
		}
	}
	slices.SortFunc(places, func(a, b place) int { return cmp.Compare(a.order, b.order) })
	return places
}

// writeUsers returns the ordinal in the snapshot of each user's slot.
func (s *Snapshot) writeUsers(b *blockWriter, policies *[session.MaxPolicies]uint8) []uint32 {
	ordinals := make([]uint32, s.users.Len)
	for i, p := range inOrder(s.users, func(u *userRec) uint64 { return u.serial }) {
		ordinals[p.slot] = uint32(i)
		u := s.users.At(p.slot)
		b.record(blockUsers, func(out []byte) []byte { return s.appendUser(out, u, policies) })
	}
	return ordinals
}

func (s *Snapshot) writeSessions(b *blockWriter, users []uint32, policies *[session.MaxPolicies]uint8) {
	for _, p := range inOrder(s.sessions, func(r *sessionRec) uint64 { return r.seq }) {
		r := s.sessions.At(p.slot)
		if !b.record(blockSessions, func(out []byte) []byte {
			out = appendSession(out, r, users[r.user], policies[r.policy])
			out = appendShort(out, s.arena.Get(r.agent))
			out = appendLong(out, s.arena.Get(r.attributes))
			out = appendShort(out, s.arena.Get(r.keyHistory))
			return s.appendRelations(s.appendValue(s.appendExtras(out, r), r, users), r)
		}) {
			return
		}
	}
}

// appendValue appends what an application keeps in a session, if it is one's, and where.
func (s *Snapshot) appendValue(out []byte, r *sessionRec, users []uint32) []byte {
	if !r.ofApplication() {
		return out
	}
	x := parseExtras(s.arena.Get(r.extras))
	in := s.spaces[x.space]
	out = append(binary.LittleEndian.AppendUint32(out, users[in.of.user]), in.database)
	return appendLong(appendShort(out, []byte(in.prefix)), s.arena.Get(x.value))
}

func (s *Snapshot) appendRelations(out []byte, r *sessionRec) []byte {
	if r.flags&sessionRelated == 0 {
		return out
	}
	return appendShort(out, s.arena.Get(parseExtras(s.arena.Get(r.extras)).related))
}

// writeTimedNames writes no serials: a restore numbers the names anew, in this order.
func (s *Snapshot) writeTimedNames(b *blockWriter) {
	serial := func(r *timedName) uint64 { return r.serial }
	s.writeTombstones(b)
	for _, p := range inOrder(s.logouts, serial) {
		r := s.logouts.At(p.slot)
		if !b.record(blockLogouts, func(out []byte) []byte {
			return appendUints(append(out, r.name[:]...), uint64(r.endMS))
		}) {
			return
		}
	}
}

func bit(set bool) byte {
	if set {
		return 1
	}
	return 0
}

func (s *Snapshot) writeIdempotency(b *blockWriter) {
	for _, p := range inOrder(s.idem, func(r *idempotencyRec) uint64 { return r.serial }) {
		r := s.idem.At(p.slot)
		if !b.record(blockIdempotency, func(out []byte) []byte {
			out = append(append(out, r.scope[:]...), r.body[:]...)
			return appendUints(out, r.serial, r.seq, uint64(r.createdMS))
		}) {
			return
		}
	}
}

func (s *Snapshot) writeSeals(b *blockWriter) {
	for _, k := range s.seals.keys {
		b.record(blockSealKeys, func(out []byte) []byte {
			out = appendUints(out, uint64(k.ID), uint64(k.MemoryKiB), uint64(k.Iterations), uint64(k.Parallelism))
			return append(append(out, k.Salt[:]...), k.Check[:]...)
		})
	}
	for _, h := range s.seals.holders {
		b.record(blockSealHolders, func(out []byte) []byte {
			out = append(appendShort(out, []byte(h.Node)), byte(len(h.IDs)))
			for _, id := range h.IDs {
				out = appendUints(out, uint64(id))
			}
			return out
		})
	}
}

func (s *Snapshot) writeAttempts(b *blockWriter) {
	for _, p := range inOrder(s.attempts, func(r *attemptRec) uint64 { return r.serial }) {
		r := s.attempts.At(p.slot)
		if !b.record(blockAttempts, func(out []byte) []byte {
			out = binary.LittleEndian.AppendUint32(append(out, r.network[:]...), r.user)
			return appendUints(out, r.serial, r.run, uint64(r.dryMS))
		}) {
			return
		}
	}
}

// writeKnownNetworks writes no serials: a restore numbers the networks anew, in this order.
func (s *Snapshot) writeKnownNetworks(b *blockWriter) {
	for _, p := range inOrder(s.networks, func(r *attemptRec) uint64 { return r.serial }) {
		r := s.networks.At(p.slot)
		if !b.record(blockKnownNetworks, func(out []byte) []byte {
			return appendUints(binary.LittleEndian.AppendUint32(append(out, r.network[:]...), r.user), uint64(r.dryMS))
		}) {
			return
		}
	}
}

func (s *Snapshot) writeChallenges(b *blockWriter) {
	for _, c := range s.secrets {
		b.record(
			blockChallengeSecrets,
			func(out []byte) []byte { return appendShort(appendUints(out, uint64(c.hourMS)), c.sealed) },
		)
	}
	for _, p := range inOrder(s.used, func(u *usedChallenge) uint64 { return u.serial }) {
		u := s.used.At(p.slot)
		if !b.record(
			blockUsedChallenges,
			func(out []byte) []byte { return appendUints(append(out, u.hash[:]...), u.serial, uint64(u.endMS)) },
		) {
			return
		}
	}
}

func appendUints(out []byte, values ...uint64) []byte {
	for _, v := range values {
		out = binary.LittleEndian.AppendUint64(out, v)
	}
	return out
}

// appendLong appends bytes with their length.
func appendLong(out, b []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(out, uint32(len(b))), b...)
}

// appendShort appends less than 64 KiB with their length.
func appendShort(out, b []byte) []byte {
	return append(binary.LittleEndian.AppendUint16(out, uint16(len(b))), b...)
}

func (m meta) append(out []byte) []byte {
	out = appendUints(
		out, m.index, m.clock, m.level, m.history, m.version, m.lastSeq, m.userSerial, m.floor, m.purgeTurn,
		m.idempotencySerial, m.attemptSerial, m.challengeSerial, m.lastSealKey, m.maxSessions, m.onLimit, m.limitsVersion,
		uint64(m.moving.phase), m.moving.closing,
		uint64(m.moving.atMS), uint64(m.moving.sealOffset), uint64(m.moving.sealLast),
	)
	out = appendLeases(appendShort(appendShort(out, []byte(m.moving.origin)), []byte(m.moving.target)), m.leases)
	return m.activity.append(out)
}

func (p frozenPolicy) append(out []byte) []byte {
	out = appendShort(out, []byte(p.Name))
	window := p.TouchWindow.Milliseconds()
	if p.TouchWindow == session.TouchWindowAuto {
		window = -1
	}
	write := byte(0)
	if p.AttributesWrite == session.WriteByBearer {
		write = 1
	}
	out = appendUints(
		out, p.Version, uint64(p.IdleTimeout.Milliseconds()), uint64(p.AbsoluteLifetime.Milliseconds()),
		uint64(window),
	)
	out = appendUints(
		append(out, write, p.rules(), keyFormatByte(p.KeyFormat)),
		uint64(p.InactivityTimeout.Milliseconds()),
		uint64(p.RotateGrace.Milliseconds()),
	)
	out = appendPolicyLimits(out, p.PolicyLimits)
	out = appendUints(
		out, uint64(p.uses.lapsed), uint64(p.uses.lapsedSpan), uint64(p.activities.lapsed),
		uint64(p.activities.lapsedSpan), uint64(p.latestCreationMS),
	)
	out = append(out, byte(len(p.steps)))
	for _, step := range p.steps {
		out = appendUints(out, uint64(step.throughMS), uint64(step.lifetime))
	}
	return out
}

// What a policy's byte of rules holds, beside the address binding in its lower bits.
const (
	ruleBinding           = 3
	ruleBindLog           = 1
	ruleBindStrict        = 2
	ruleNoTickle          = 4
	rulePermanentAllowed  = 8
	ruleLongerIdleAllowed = 16
	ruleAttributesLocal   = 32
	ruleDeviceOffer       = 64
	ruleDeviceRequire     = 128
)

func (p frozenPolicy) rules() (rules byte) {
	switch p.BindAddress {
	case session.BindLog:
		rules = ruleBindLog
	case session.BindStrict:
		rules = ruleBindStrict
	}
	if p.NoTickle {
		rules |= ruleNoTickle
	}
	if p.PermanentAllowed {
		rules |= rulePermanentAllowed
	}
	if p.LongerIdleAllowed {
		rules |= ruleLongerIdleAllowed
	}
	if p.Attributes == session.AttributesLocal {
		rules |= ruleAttributesLocal
	}
	switch p.DeviceBound {
	case session.DeviceOffer:
		rules |= ruleDeviceOffer
	case session.DeviceRequire:
		rules |= ruleDeviceRequire
	}
	return rules
}

func (s *Snapshot) appendUser(out []byte, u *userRec, policies *[session.MaxPolicies]uint8) []byte {
	c := parseRevocations(s.arena.Get(u.revoked))
	out = appendUints(
		out, u.serial, u.version, u.lastNumber, c.sessions.notBefore, c.sessions.exempt, c.purgeTurn,
		uint64(u.createdMS),
	)
	out = append(out, u.roles, u.flags)
	out = appendUints(out, c.permanent.notBefore, c.permanent.exempt)
	out = appendShort(out, s.arena.Get(u.name))
	out = appendShort(out, s.arena.Get(u.password))
	out = appendShort(out, s.arena.Get(u.verifier))
	own := s.arena.Get(u.policies)
	out = append(out, byte(len(own)))
	for _, index := range own {
		out = append(out, policies[index])
	}
	return appendShort(appendLong(out, s.arena.Get(u.preferences)), s.arena.Get(u.application))
}

// appendExtras appends what a session's flags say that it has.
func (s *Snapshot) appendExtras(out []byte, r *sessionRec) []byte {
	extras := s.arena.Get(r.extras)
	if r.flags&(sessionOwnIdle|sessionTickled) != 0 {
		out = append(out, extras[:timerBytes]...)
	}
	if r.flags&sessionOwned != 0 {
		out = appendShort(out, []byte(s.owners[parseExtras(extras).node].id))
	}
	if r.ofDevice() {
		x := parseExtras(extras).device
		out = appendShort(x.appendInstants(out), s.arena.Get(x.keys))
	}
	return out
}

func appendSession(out []byte, r *sessionRec, user uint32, policy uint8) []byte {
	out = append(append(append(out, r.key[:]...), r.id[:]...), r.address[:]...)
	out = appendUints(out, r.seq, r.number, uint64(r.createdMS), uint64(r.lastUseMS), r.attributesVersion)
	return append(binary.LittleEndian.AppendUint32(out, user), policy, r.flags, r.roles, r.methods)
}
