package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	roleUser = 1 << iota
	roleService
	roleAdmin
	roleReadOnly
	roleHelpDesk
	roleBackup
)

const (
	userStored   = 1 << iota // an account; otherwise a shell
	userDisabled             // none of its sessions is valid
	userMD5                  // MD5 logins are enabled; they work once the password's encrypted MD5 hash is stored
	userHasInfo              // details holds the account's e-mail address and groups
)

// userRec is a user as snapshots see it: plain data.
type userRec struct {
	serial      uint64 // creation order; 0 = free
	version     uint64
	lastNumber  uint64
	createdMS   int64
	name        mem.Ref
	password    mem.Ref
	verifier    mem.Ref // the sealed MD5 of the password
	policies    mem.Ref // their indexes
	sites       mem.Ref // see encodeSites
	preferences mem.Ref // in the format of attributes
	revoked     mem.Ref // revocations
	factors     mem.Ref // a marshalled fsmpb.SecondFactors
	details     mem.Ref // with userHasInfo, an encodedUserInfo; otherwise the settings of an application's account
	roles       uint8
	flags       uint8
}

func (u *userRec) hasAccount() bool     { return u.flags&userStored != 0 }
func (u *userRec) isDisabled() bool     { return u.flags&userDisabled != 0 }
func (u *userRec) allowsMD5Login() bool { return u.flags&userMD5 != 0 }

// outlivesSessions reports whether the record is kept when the user has no session.
func (u *userRec) outlivesSessions() bool { return u.hasAccount() || u.factors != 0 }

// encodedUserInfo is a session.UserInfo as stored: the e-mail address, a line feed, and the groups joined by
// contract.GroupSeparator. It is empty for the zero value.
type encodedUserInfo string

// encodeUserInfo validates and encodes an e-mail address and groups.
func encodeUserInfo(email string, groups []string) (encodedUserInfo, error) {
	if email == "" && len(groups) == 0 {
		return "", nil
	}
	info, err := contract.NormalizeUserInfo(session.UserInfo{Email: email, Groups: groups})
	return encodedUserInfo(info.Email + "\n" + strings.Join(info.Groups, contract.GroupSeparator)), err
}

func (e encodedUserInfo) decode() session.UserInfo {
	email, groups, _ := strings.Cut(string(e), "\n")
	if groups == "" {
		return session.UserInfo{Email: email}
	}
	return session.UserInfo{Email: email, Groups: strings.Split(groups, contract.GroupSeparator)}
}

func (s *state) accountInfo(u *userRec) encodedUserInfo {
	if u.flags&userHasInfo == 0 {
		return ""
	}
	return encodedUserInfo(s.arena.Get(u.details))
}

// setAccountInfo stores the e-mail address and groups of an account that does not belong to an application.
func (s *state) setAccountInfo(u *userRec, info encodedUserInfo) {
	s.arena.Replace(&u.details, []byte(info))
	setFlag(&u.flags, userHasInfo, info != "")
}

// effectiveUserInfo returns the groups of a session's account and of its claims, and the first e-mail address among
// them. groupsExpiryMS is when the groups of the claims expire; 0 = there are none.
func (s *state) effectiveUserInfo(r *sessionRec, claims sessionClaims) (info session.UserInfo, groupsExpiryMS int64) {
	if r.isDelegated() {
		claims = s.relationsOf(s.sessions.recs.At(s.parentOf(r))).claims
	}
	info = claims.info.decode()
	if len(info.Groups) > 0 && claims.dueMS == 0 { // a session from an identity provider ends with its claims
		groupsExpiryMS = claims.expiryMS
	}
	account := s.accountInfo(s.users.recs.At(r.user)).decode()
	if len(info.Groups) == 0 {
		info.Groups = account.Groups
	} else if len(account.Groups) > 0 {
		info.Groups = append(info.Groups, account.Groups...)
		slices.Sort(info.Groups)
		info.Groups = slices.Compact(info.Groups)
	}
	info.Email = cmp.Or(account.Email, info.Email)
	return info, groupsExpiryMS
}

// userSessionIndex locates a user's sessions. It is derived from the session and user records, so it is not part of a
// snapshot.
type userSessionIndex struct {
	// heads are the oldest sessions in the user's two circular lists (non-permanent and permanent), indexed by
	// listIndexForPermanence.
	heads     [2]uint32
	roots     [2]uint32 // roots of the user's trees of unrevoked sessions, indexed by listIndexForPermanence
	nextPurge uint32
}

func (l *userSessionIndex) circularListHead(permanent bool) *uint32 {
	return &l.heads[listIndexForPermanence(permanent)]
}
func (l *userSessionIndex) treeRoot(permanent bool) *uint32 {
	return &l.roots[listIndexForPermanence(permanent)]
}

// hasSessions reports whether the user has a stored session.
func (l *userSessionIndex) hasSessions() bool { return l.heads != [2]uint32{} }

// listIndexForPermanence returns the index of a user's session list: 1 for permanent sessions, otherwise 0.
func listIndexForPermanence(permanent bool) int {
	if permanent {
		return 1
	}
	return 0
}

// userTable holds the user records.
type userTable struct {
	recs     mem.Pool[uint32, userRec]
	links    mem.Array[uint32, userSessionIndex]
	byName   mem.Table[uint32]
	accounts *btree.BTreeG[accountIndexKey] // sorted by name
	enrolled *btree.BTreeG[accountIndexKey] // users with second factors, with or without an account; sorted by name
	admins   int
	enabled  int // admins that are not disabled
	shells   int
	serial   uint64

	orphans *btree.BTreeG[orphanUser]

	applications map[uint32]*appdb.Application // by the slots of their accounts

	// floor is where session numbering starts for a new user record. It is at least the highest session number of any
	// removed user, so numbers are never reused.
	floor uint64

	purgeHead, purgeTail uint32
	purgeTurn            uint64
	purges               int
}

// accountIndexKey is an account's slot, or a name to search for.
type accountIndexKey struct {
	slot  uint32
	probe []byte // if slot is 0
}

const accountsDegree = 32

func (s *state) initUsers() {
	name := func(k accountIndexKey) []byte {
		if k.slot == 0 {
			return k.probe
		}
		return s.userName(k.slot)
	}
	s.users.orphans = newOrphanIndex()
	s.users.applications = map[uint32]*appdb.Application{}
	byName := func(a, b accountIndexKey) bool { return bytes.Compare(name(a), name(b)) < 0 }
	s.users.accounts, s.users.enrolled = btree.NewG(accountsDegree, byName), btree.NewG(accountsDegree, byName)
}

func (s *state) userName(slot uint32) []byte { return s.arena.Get(s.users.recs.At(slot).name) }

// findUser returns a user's slot, 0 when there is no record.
func (s *state) findUser(name string) uint32 {
	return s.users.byName.Find(
		s.Hasher.HashUntrusted([]byte(name)),
		func(slot uint32) bool { return string(s.userName(slot)) == name },
	)
}

// hasAccount reports whether the user in slot has an account. It returns false for slot 0.
func (s *state) hasAccount(slot uint32) bool { return slot != 0 && s.users.recs.At(slot).hasAccount() }

func (s *state) mutableUser(slot uint32) *userRec { return s.users.recs.Mutable(slot, s.SnapshotGen) }

// addUser creates a user record with the role user and without an account.
func (s *state) addUser(name string) uint32 {
	u := &s.users
	u.serial++
	return s.storeUser(userRec{serial: u.serial, lastNumber: u.floor, createdMS: s.ClockMS, roles: roleUser}, []byte(name))
}

// storeUser inserts and indexes a record.
func (s *state) storeUser(rec userRec, name []byte) uint32 {
	u := &s.users
	slot := u.recs.Alloc(s.SnapshotGen)
	u.links.EnsureAllocated(slot)
	rec.name = s.arena.Put(name)
	*s.mutableUser(slot) = rec
	u.byName.Insert(s.Hasher.HashUntrusted(name), slot)
	s.adjustUserCounts(slot, 1)
	return slot
}

// adjustUserCounts adds a record to (n = 1) or removes it from (n = -1) the counters and the account list.
func (s *state) adjustUserCounts(slot uint32, delta int) {
	rec := s.users.recs.At(slot)
	if rec.factors != 0 && delta > 0 {
		s.users.enrolled.ReplaceOrInsert(accountIndexKey{slot: slot})
	} else if rec.factors != 0 {
		s.users.enrolled.Delete(accountIndexKey{slot: slot})
	}
	if !rec.hasAccount() {
		s.users.shells += delta
		return
	}
	if rec.roles&roleAdmin != 0 {
		s.users.admins += delta
		if !rec.isDisabled() {
			s.users.enabled += delta
		}
	}
	if delta > 0 {
		s.users.accounts.ReplaceOrInsert(accountIndexKey{slot: slot})
	} else {
		s.users.accounts.Delete(accountIndexKey{slot: slot})
	}
	for _, index := range s.arena.Get(rec.policies) {
		s.policies.byIndex[index].users += delta
	}
}

// isLastAdmin reports whether the user is the only enabled admin.
func (s *state) isLastAdmin(slot uint32) bool {
	u := s.users.recs.At(slot)
	return u.hasAccount() && !u.isDisabled() && u.roles&roleAdmin != 0 && s.users.enabled == 1
}

// dropUserIfUnused removes a user without account, second factors and sessions. Its session numbers are never reused.
func (s *state) dropUserIfUnused(slot uint32) {
	rec, u := s.users.recs.At(slot), &s.users
	if slot == s.pinned || s.isUserInUse(slot) {
		return
	}
	s.removeFromOrphans(slot)
	s.adjustUserCounts(slot, -1)
	u.floor = max(u.floor, rec.lastNumber)
	u.byName.Remove(s.Hasher.HashUntrusted(s.userName(slot)), slot)
	s.arena.Free(rec.name)
	s.arena.Free(rec.revoked)
	s.arena.Free(rec.preferences)
	*s.mutableUser(slot), *u.links.At(slot) = userRec{}, userSessionIndex{}
	if u.recs.Release(slot) {
		u.links.FreeChunkContaining(slot)
	}
}

// userRecord returns a copy of a user.
func (s *state) userRecord(slot uint32) UserRecord {
	u := s.users.recs.At(slot)
	tree, roots := s.sessions.sessionTreapForIndex(ofUser), s.users.links.At(slot).roots
	out := UserRecord{
		User: session.User{
			Name:  string(s.arena.Get(u.name)),
			Roles: roleSets.domain[u.roles], Disabled: u.isDisabled(), HasPassword: u.password != 0,
			MD5Login: u.allowsMD5Login(), UserInfo: s.accountInfo(u).decode(), Sites: decodeSites(s.arena.Get(u.sites)),
			Sessions:  int(tree.size(roots[0]) + tree.size(roots[1])),
			CreatedAt: time.UnixMilli(u.createdMS).UTC(), Version: u.version,
		},
		PasswordHash: string(s.arena.Get(u.password)), Verifier: bytes.Clone(s.arena.Get(u.verifier)),
		Shell: !u.hasAccount(),
	}
	for _, index := range s.arena.Get(u.policies) {
		out.Policies = append(out.Policies, s.policies.byIndex[index].Name)
	}
	return out
}

// UserRecord is a copy of a user's record.
type UserRecord struct {
	// Sessions excludes revoked sessions and other nodes' local ones. It may include expired ones that await removal.
	session.User
	PasswordHash string // "" = none
	Verifier     []byte // the sealed MD5 of the password; empty = none
	// Shell marks a user without an account: one known only from trusted logins, or a deleted user whose sessions await
	// removal. A shell has no password and is removed with its last session, unless it has second factors.
	Shell bool
}

// An orphan is a user with neither an account nor a session. Imports create them, because users are imported before
// their sessions. Once the cluster is open, they are removed gradually.

// orphanUser orders orphans by creation.
type orphanUser struct {
	serial uint64
	slot   uint32
}

func newOrphanIndex() *btree.BTreeG[orphanUser] {
	return btree.NewG(accountsDegree, func(a, b orphanUser) bool { return a.serial < b.serial })
}

func (s *state) addOrphanUser(slot uint32) {
	s.users.orphans.ReplaceOrInsert(orphanUser{serial: s.users.recs.At(slot).serial, slot: slot})
}

// removeFromOrphans takes a user off the cleanup list of users that have neither an account nor a session.
func (s *state) removeFromOrphans(slot uint32) {
	if s.users.orphans.Len() > 0 {
		s.users.orphans.Delete(orphanUser{serial: s.users.recs.At(slot).serial})
	}
}

// dropOldestOrphanUser removes the first user that has neither an account nor a session. It returns false if there is
// none.
func (s *state) dropOldestOrphanUser() bool {
	first, ok := s.users.orphans.Min()
	if ok {
		s.dropUserIfUnused(first.slot)
	}
	return ok
}

// isUserInUse reports whether a user has an account, second factors, a stored session or a place in the purge queue.
func (s *state) isUserInUse(slot uint32) bool {
	u := s.users.recs.At(slot)
	return u.outlivesSessions() || s.hasRevokedSessionsToPurge(u) || s.users.links.At(slot).hasSessions()
}
