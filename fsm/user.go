package fsm

import (
	"bytes"
	"time"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

const (
	roleUser = 1 << iota
	roleService
	roleAdmin
)

const (
	userStored   = 1 << iota // an account; otherwise a shell
	userDisabled             // opens nothing
	userMD5                  // log-ins by the MD5 of its password are taken, once there is a verifier
)

// userRec is a user as snapshots see it: plain data.
type userRec struct {
	serial      uint64 // order of the records' making; 0 = free
	version     uint64
	lastNumber  uint64
	createdMS   int64
	name        mem.Ref
	password    mem.Ref
	verifier    mem.Ref // the sealed MD5 of the password
	policies    mem.Ref // their indexes
	preferences mem.Ref // the user's own, in the form of attributes
	revoked     mem.Ref // revocations
	application mem.Ref // that it is the service account of
	roles       uint8
	flags       uint8
}

func (u *userRec) stored() bool   { return u.flags&userStored != 0 }
func (u *userRec) disabled() bool { return u.flags&userDisabled != 0 }
func (u *userRec) md5() bool      { return u.flags&userMD5 != 0 }

// userLinks are what can be computed from sessions and user records, and so is no part of a snapshot.
type userLinks struct {
	// the user's oldest session, in a ring in the order of creation; then the same of its permanent ones
	heads     [2]uint32
	roots     [2]uint32 // of the trees of those that are not revoked: the same two
	nextPurge uint32
}

func (l *userLinks) head(permanent bool) *uint32 { return &l.heads[listNumber(permanent)] }
func (l *userLinks) root(permanent bool) *uint32 { return &l.roots[listNumber(permanent)] }

// any reports whether the user has a recorded session.
func (l *userLinks) any() bool { return l.heads != [2]uint32{} }

// listNumber is the number of the list that holds a user's session: its permanent ones have a list of their own.
func listNumber(permanent bool) int {
	if permanent {
		return 1
	}
	return 0
}

// users holds the user records.
type users struct {
	recs     mem.Pool[userRec]
	links    mem.Array[userLinks]
	byName   mem.Table
	accounts *btree.BTreeG[accountKey] // in the order of names
	admins   int
	enabled  int // of them
	shells   int
	serial   uint64

	orphans *btree.BTreeG[orphanUser]

	applications map[uint32]*application    // by the slots of their accounts
	expiries     *btree.BTreeG[tableExpiry] // of their plain keys

	// floor is where the session numbers of new records begin: no less than any number of a user that is gone.
	floor uint64

	purgeHead, purgeTail uint32
	purgeTurn            uint64
	purges               int
}

// accountKey is an account's slot, or a name to search for.
type accountKey struct {
	slot  uint32
	probe []byte // of slot 0
}

const accountsDegree = 32

func (s *state) initUsers() {
	s.users.expiries = btree.NewG(accountsDegree, tableExpiry.less)
	name := func(k accountKey) []byte {
		if k.slot == 0 {
			return k.probe
		}
		return s.userName(k.slot)
	}
	s.users.orphans = newOrphanUsers()
	s.users.applications = map[uint32]*application{}
	s.users.accounts = btree.NewG(
		accountsDegree,
		func(a, b accountKey) bool { return bytes.Compare(name(a), name(b)) < 0 },
	)
}

func (s *state) userName(slot uint32) []byte { return s.arena.Get(s.users.recs.At(slot).name) }

// findUser returns a user's slot, 0 when there is no record.
func (s *state) findUser(name string) uint32 {
	return s.users.byName.Find(
		s.hasher.Bytes([]byte(name)),
		func(slot uint32) bool { return string(s.userName(slot)) == name },
	)
}

// hasAccount tells accounts from shells, and from no user at all (slot 0).
func (s *state) hasAccount(slot uint32) bool { return slot != 0 && s.users.recs.At(slot).stored() }

func (s *state) mutUser(slot uint32) *userRec { return s.users.recs.Mut(slot, s.shared) }

// addUser makes a shell record with role user.
func (s *state) addUser(name string) uint32 {
	u := &s.users
	u.serial++
	return s.placeUser(userRec{serial: u.serial, lastNumber: u.floor, createdMS: s.clock, roles: roleUser}, []byte(name))
}

// placeUser stores a record and indexes it.
func (s *state) placeUser(rec userRec, name []byte) uint32 {
	u := &s.users
	slot := u.recs.Take(s.shared)
	u.links.Ensure(slot)
	rec.name = s.arena.Put(name)
	*s.mutUser(slot) = rec
	u.byName.Insert(s.hasher.Bytes(name), slot)
	s.countUser(slot, 1)
	return slot
}

// countUser adds a record to the counters and the list of accounts, or with -1 takes it out.
func (s *state) countUser(slot uint32, n int) {
	rec := s.users.recs.At(slot)
	if !rec.stored() {
		s.users.shells += n
		return
	}
	if rec.roles&roleAdmin != 0 {
		s.users.admins += n
		if !rec.disabled() {
			s.users.enabled += n
		}
	}
	if n > 0 {
		s.users.accounts.ReplaceOrInsert(accountKey{slot: slot})
	} else {
		s.users.accounts.Delete(accountKey{slot: slot})
	}
	for _, index := range s.arena.Get(rec.policies) {
		s.policies.byIndex[index].users += n
	}
}

// isLastAdmin tells whether nobody else could change users and policies.
func (s *state) isLastAdmin(slot uint32) bool {
	u := s.users.recs.At(slot)
	return u.stored() && !u.disabled() && u.roles&roleAdmin != 0 && s.users.enabled == 1
}

// dropIfForgotten removes a shell that has no session left. Its numbers are never given out again.
func (s *state) dropIfForgotten(slot uint32) {
	rec, u := s.users.recs.At(slot), &s.users
	if rec.stored() || s.waits(rec) || slot == s.pinned || u.links.At(slot).any() {
		return
	}
	s.adopt(slot)
	s.countUser(slot, -1)
	u.floor = max(u.floor, rec.lastNumber)
	u.byName.Remove(s.hasher.Bytes(s.userName(slot)), slot)
	s.arena.Drop(rec.name, s.shared)
	s.arena.Drop(rec.revoked, s.shared)
	s.arena.Drop(rec.preferences, s.shared)
	*s.mutUser(slot), *u.links.At(slot) = userRec{}, userLinks{}
	if u.recs.Release(slot) {
		u.links.Discard(slot)
	}
}

// userRecord copies a user out.
func (s *state) userRecord(slot uint32) UserRecord {
	u, roots, tree := s.users.recs.At(slot), s.users.links.At(slot).roots, s.sessions.tree(ofUser)
	out := UserRecord{
		User: session.User{
			Name:  string(s.arena.Get(u.name)),
			Roles: roleSets.domain[u.roles], Disabled: u.disabled(), HasPassword: u.password != 0, MD5Login: u.md5(),
			Sessions:  int(tree.size(roots[0]) + tree.size(roots[1])),
			CreatedAt: time.UnixMilli(u.createdMS).UTC(), Version: u.version,
		},
		PasswordHash: string(s.arena.Get(u.password)), Verifier: bytes.Clone(s.arena.Get(u.verifier)),
		Shell: !u.stored(),
	}
	for _, index := range s.arena.Get(u.policies) {
		out.Policies = append(out.Policies, s.policies.byIndex[index].Name)
	}
	return out
}

// UserRecord is a copy of a user's record.
type UserRecord struct {
	// Sessions counts those not ended, and not another node's. While ends lag behind the clock, due ones are among them.
	session.User
	PasswordHash string // "" = none
	Verifier     []byte // the sealed MD5 of the password; empty = none
	// Shell marks a user known only through sessions that others vouched for, or one deleted whose sessions are
	// still being ended. It is no account: it has no password, and goes with its last session.
	Shell bool
}

// Users without account and without session are orphans. An import brings some, for it records all users before their
// sessions. They stay until the cluster is open, and then go one by one.

// orphanUser orders orphans by the making of their records.
type orphanUser struct {
	serial uint64
	slot   uint32
}

func newOrphanUsers() *btree.BTreeG[orphanUser] {
	return btree.NewG(accountsDegree, func(a, b orphanUser) bool { return a.serial < b.serial })
}

func (s *state) addOrphan(slot uint32) {
	s.users.orphans.ReplaceOrInsert(orphanUser{serial: s.users.recs.At(slot).serial, slot: slot})
}

// adopt notes that a user is no orphan any more.
func (s *state) adopt(slot uint32) {
	if s.users.orphans.Len() > 0 {
		s.users.orphans.Delete(orphanUser{serial: s.users.recs.At(slot).serial})
	}
}

// dropOrphan removes the first orphan; false when there is none.
func (s *state) dropOrphan() bool {
	first, ok := s.users.orphans.Min()
	if ok {
		s.dropIfForgotten(first.slot)
	}
	return ok
}
