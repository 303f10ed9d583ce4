package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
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

// userSlot is the position of a user in its table; 0 = none. Slots are reused, and differ between replicas.
type userSlot uint32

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

func (us *userTable) accountInfo(u *userRec) encodedUserInfo {
	if u.flags&userHasInfo == 0 {
		return ""
	}
	return encodedUserInfo(us.arena.Get(u.details))
}

// setAccountInfo stores the e-mail address and groups of an account that does not belong to an application.
func (us *userTable) setAccountInfo(u *userRec, info encodedUserInfo) {
	us.arena.Replace(&u.details, []byte(info))
	setFlag(&u.flags, userHasInfo, info != "")
}

// effectiveUserInfo returns the groups of a session's account and of its claims, and the first e-mail address among
// them. groupsExpiryMS is when the groups of the claims expire; 0 = there are none.
func (s *state) effectiveUserInfo(r *sessionRec, claims sessionClaims) (info session.UserInfo, groupsExpiryMS int64) {
	if r.isDelegated() {
		claims = s.sessions.relationsOf(s.sessions.at(s.sessions.parentOf(r))).claims
	}
	info = claims.info.decode()
	if len(info.Groups) > 0 && claims.dueMS == 0 { // a session from an identity provider ends with its claims
		groupsExpiryMS = claims.expiryMS
	}
	account := s.users.accountInfo(s.users.at(r.user)).decode()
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
	heads     [2]sessionSlot
	roots     [2]sessionSlot // roots of the user's trees of unrevoked sessions, indexed by listIndexForPermanence
	nextPurge userSlot
}

func (l *userSessionIndex) circularListHead(permanent bool) *sessionSlot {
	return &l.heads[listIndexForPermanence(permanent)]
}
func (l *userSessionIndex) treeRoot(permanent bool) *sessionSlot {
	return &l.roots[listIndexForPermanence(permanent)]
}

// hasSessions reports whether the user has a stored session.
func (l *userSessionIndex) hasSessions() bool { return l.heads != [2]sessionSlot{} }

// listIndexForPermanence returns the index of a user's session list: 1 for permanent sessions, otherwise 0.
func listIndexForPermanence(permanent bool) int {
	if permanent {
		return 1
	}
	return 0
}

// userTable holds the user records.
type userTable struct {
	env      *table.Env
	arena    *mem.Arena
	policies *policyTable // counts the accounts that list each policy
	seals    *seal.Table  // counts the uses of seal keys

	recs     mem.Pool[userSlot, userRec]
	links    mem.Array[userSlot, userSessionIndex]
	byName   mem.Table[userSlot]
	accounts *btree.BTreeG[accountIndexKey] // sorted by name
	enrolled *btree.BTreeG[accountIndexKey] // users with second factors, with or without an account; sorted by name
	admins   int
	enabled  int // admins that are not disabled
	shells   int
	serial   uint64

	pinned userSlot // the user logging in, kept even if its last session is removed

	orphans *btree.BTreeG[orphanUser]

	applications map[userSlot]*appdb.Application // by the slots of their accounts

	// floor is where session numbering starts for a new user record. It is at least the highest session number of any
	// removed user, so numbers are never reused.
	floor uint64

	purgeHead, purgeTail userSlot
	purgeTurn            uint64
	purges               int
}

// accountIndexKey is an account's slot, or a name to search for.
type accountIndexKey struct {
	slot  userSlot
	probe []byte // if slot is 0
}

const accountsDegree = 32

// clear discards all users. Serials, session numbers and turns in the purge queue continue.
func (us *userTable) clear() {
	name := func(k accountIndexKey) []byte {
		if k.slot == 0 {
			return k.probe
		}
		return us.name(k.slot)
	}
	byName := func(a, b accountIndexKey) bool { return bytes.Compare(name(a), name(b)) < 0 }
	*us = userTable{
		env: us.env, arena: us.arena, policies: us.policies, seals: us.seals,
		serial: us.serial, floor: us.floor, purgeTurn: us.purgeTurn,
		accounts:     btree.NewG(accountsDegree, byName),
		enrolled:     btree.NewG(accountsDegree, byName),
		orphans:      newOrphanIndex(),
		applications: map[userSlot]*appdb.Application{},
	}
}

// at returns a record for reading. The pointer is valid until the next call of mutable.
func (us *userTable) at(slot userSlot) *userRec { return us.recs.At(slot) }

// count returns the number of users, with or without an account.
func (us *userTable) count() int { return us.accounts.Len() + us.shells }

// setPassword stores a password hash; "" removes it.
func (us *userTable) setPassword(u *userRec, hash string) {
	us.arena.Replace(&u.password, []byte(hash))
}

// setPolicies stores the indexes of the policies of a user that adjustCounts does not count at present.
func (us *userTable) setPolicies(u *userRec, indexes []byte) { us.arena.Replace(&u.policies, indexes) }

// setSites stores the result of encodeSites.
func (us *userTable) setSites(u *userRec, sites []byte) { us.arena.Replace(&u.sites, sites) }

func (us *userTable) setPreferences(u *userRec, preferences attrs.Blob) {
	us.arena.Replace(&u.preferences, preferences)
}

// removeAccount turns an account into a user without one. The user keeps its name and its session numbers.
func (us *userTable) removeAccount(slot userSlot) {
	us.adjustCounts(slot, -1)
	u := us.mutable(slot)
	us.setPassword(u, "")
	us.setPolicies(u, nil)
	us.setSites(u, nil)
	us.setVerifier(u, nil)
	us.setSecondFactors(u, nil)
	us.setPreferences(u, nil)
	us.setAccountInfo(u, "") // also frees the settings of an application
	u.roles = roleUser
	u.flags = 0
	u.version = 0
	us.adjustCounts(slot, 1)
}

func (us *userTable) name(slot userSlot) []byte { return us.arena.Get(us.at(slot).name) }

// find returns a user's slot, 0 when there is no record.
func (us *userTable) find(name string) userSlot {
	return us.byName.Find(
		us.env.Hasher.HashUntrusted([]byte(name)),
		func(slot userSlot) bool { return string(us.name(slot)) == name },
	)
}

// hasAccount reports whether the user in slot has an account. It returns false for slot 0.
func (us *userTable) hasAccount(slot userSlot) bool { return slot != 0 && us.at(slot).hasAccount() }

func (us *userTable) mutable(slot userSlot) *userRec {
	return us.recs.Mutable(slot, us.env.SnapshotGen)
}

// add creates a user record with the role user and without an account.
func (us *userTable) add(name string) userSlot {
	us.serial++
	return us.store(userRec{serial: us.serial, lastNumber: us.floor, createdMS: us.env.ClockMS, roles: roleUser}, []byte(name))
}

// store inserts and indexes a record.
func (us *userTable) store(rec userRec, name []byte) userSlot {
	slot := us.recs.Alloc(us.env.SnapshotGen)
	us.links.EnsureAllocated(slot)
	rec.name = us.arena.Put(name)
	*us.mutable(slot) = rec
	us.byName.Insert(us.env.Hasher.HashUntrusted(name), slot)
	us.adjustCounts(slot, 1)
	return slot
}

// adjustCounts adds a record to (n = 1) or removes it from (n = -1) the counters and the account list.
func (us *userTable) adjustCounts(slot userSlot, delta int) {
	rec := us.at(slot)
	if rec.factors != 0 && delta > 0 {
		us.enrolled.ReplaceOrInsert(accountIndexKey{slot: slot})
	} else if rec.factors != 0 {
		us.enrolled.Delete(accountIndexKey{slot: slot})
	}
	if !rec.hasAccount() {
		us.shells += delta
		return
	}
	if rec.roles&roleAdmin != 0 {
		us.admins += delta
		if !rec.isDisabled() {
			us.enabled += delta
		}
	}
	if delta > 0 {
		us.accounts.ReplaceOrInsert(accountIndexKey{slot: slot})
	} else {
		us.accounts.Delete(accountIndexKey{slot: slot})
	}
	for _, index := range us.arena.Get(rec.policies) {
		us.policies.at(index).users += delta
	}
}

// isLastAdmin reports whether the user is the only enabled admin.
func (us *userTable) isLastAdmin(slot userSlot) bool {
	u := us.at(slot)
	return u.hasAccount() && !u.isDisabled() && u.roles&roleAdmin != 0 && us.enabled == 1
}

// dropIfUnused removes a user without account, second factors and sessions. Its session numbers are never reused.
func (us *userTable) dropIfUnused(slot userSlot) {
	rec := us.at(slot)
	if slot == us.pinned || us.isInUse(slot) {
		return
	}
	us.removeFromOrphans(slot)
	us.adjustCounts(slot, -1)
	us.floor = max(us.floor, rec.lastNumber)
	us.byName.Remove(us.env.Hasher.HashUntrusted(us.name(slot)), slot)
	us.arena.Free(rec.name)
	us.arena.Free(rec.revoked)
	us.arena.Free(rec.preferences)
	*us.mutable(slot), *us.links.At(slot) = userRec{}, userSessionIndex{}
	if us.recs.Release(slot) {
		us.links.FreeChunkContaining(slot)
	}
}

// userRecord returns a copy of a user.
func (s *state) userRecord(slot userSlot) UserRecord {
	u := s.users.at(slot)
	tree, roots := s.sessions.sessionTreapForIndex(ofUser), s.users.links.At(slot).roots
	out := UserRecord{
		User: session.User{
			Name:  string(s.arena.Get(u.name)),
			Roles: roleSets.domain[u.roles], Disabled: u.isDisabled(), HasPassword: u.password != 0,
			MD5Login: u.allowsMD5Login(), UserInfo: s.users.accountInfo(u).decode(), Sites: decodeSites(s.arena.Get(u.sites)),
			Sessions:  int(tree.size(roots[0]) + tree.size(roots[1])),
			CreatedAt: time.UnixMilli(u.createdMS).UTC(), Version: u.version,
		},
		PasswordHash: string(s.arena.Get(u.password)), Verifier: bytes.Clone(s.arena.Get(u.verifier)),
		Shell: !u.hasAccount(),
	}
	for _, index := range s.arena.Get(u.policies) {
		out.Policies = append(out.Policies, s.policies.at(index).Name)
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
	slot   userSlot
}

func newOrphanIndex() *btree.BTreeG[orphanUser] {
	return btree.NewG(accountsDegree, func(a, b orphanUser) bool { return a.serial < b.serial })
}

func (us *userTable) addOrphan(slot userSlot) {
	us.orphans.ReplaceOrInsert(orphanUser{serial: us.at(slot).serial, slot: slot})
}

// removeFromOrphans takes a user off the cleanup list of users that have neither an account nor a session.
func (us *userTable) removeFromOrphans(slot userSlot) {
	if us.orphans.Len() > 0 {
		us.orphans.Delete(orphanUser{serial: us.at(slot).serial})
	}
}

// dropOldestOrphan removes the first user that has neither an account nor a session. It returns false if there is
// none.
func (us *userTable) dropOldestOrphan() bool {
	first, ok := us.orphans.Min()
	if ok {
		us.dropIfUnused(first.slot)
	}
	return ok
}

// isInUse reports whether a user has an account, second factors, a stored session or a place in the purge queue.
func (us *userTable) isInUse(slot userSlot) bool {
	u := us.at(slot)
	return u.outlivesSessions() || us.hasRevokedSessionsToPurge(u) || us.links.At(slot).hasSessions()
}
