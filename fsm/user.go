package fsm

import (
	"bytes"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	userHasAccount = 1 << iota // otherwise it is known only through its sessions or second factors
	userDisabled               // none of its sessions is valid
	userMD5Login               // MD5 logins are enabled; they work once a verifier is stored
	userHasInfo                // details holds the account's e-mail address and groups
	userHasPin                 // details holds the account's pin
)

// userSlot is the position of a user in its table; 0 = none. Slots are reused, and differ between replicas.
type userSlot uint32

// userRec is a user as snapshots see it: plain data.
type userRec struct {
	serial        uint64 // creation order; 0 = free
	version       uint64
	lastNumber    uint64
	createdMS     int64
	name          mem.Ref
	password      mem.Ref
	verifier      mem.Ref // the sealed MD5 of the password
	policies      mem.Ref // their indexes
	sites         mem.Ref // see encodeSites
	preferences   mem.Ref // in the format of attributes
	revocations   mem.Ref // revocations
	secondFactors mem.Ref // a marshalled fsmpb.SecondFactors
	details       mem.Ref // an encodedUserInfo or a pin, as flags say; otherwise the settings of an application's account
	roles         uint8
	flags         uint8

	// chargedPolicies is derived and not encoded, like userLinks. It is here because it fits the padding.
	chargedPolicies chargedPolicies
}

func (u *userRec) hasAccount() bool { return u.flags&userHasAccount != 0 }

func (u *userRec) isDisabled() bool { return u.flags&userDisabled != 0 }

func (u *userRec) allowsMD5Login() bool { return u.flags&userMD5Login != 0 }

// outlivesSessions reports whether the record is kept when the user has no session.
func (u *userRec) outlivesSessions() bool { return u.hasAccount() || u.secondFactors != 0 }

// userTable holds the user records.
type userTable struct {
	env      *table.Env
	arena    *mem.Arena
	policies *policyTable // counts the accounts that list each policy
	seals    *seal.Table  // counts the uses of seal keys

	recs           mem.Pool[userSlot, userRec]
	links          mem.Array[userSlot, userLinks]
	byName         mem.Table[userSlot]
	accounts       *btree.BTreeG[accountIndexKey] // sorted by name
	enrolled       *btree.BTreeG[accountIndexKey] // users with second factors, with or without an account; sorted by name
	admins         int
	enabledAdmins  int // admins that are not disabled
	withoutAccount int
	serial         uint64

	applicationBytes int64 // see adjustApplicationBytes

	policyCharges mem.Map[userAndPolicy, uint32] // in KiB; see addPolicyCharge

	pinned userSlot // the user logging in, kept even if its last session is removed

	orphans *btree.BTreeG[orphanUser]

	bySubject mem.Map[contract.ProviderIdentityHash, userSlot] // the users with a pin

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

const treeDegree = 32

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
		accounts:     btree.NewG(treeDegree, byName),
		enrolled:     btree.NewG(treeDegree, byName),
		orphans:      newOrphanIndex(),
		applications: map[userSlot]*appdb.Application{},
	}
	us.recs.Attach(&us.links)
}

// at returns a record for reading. The pointer is valid until the next call of mutable.
func (us *userTable) at(slot userSlot) *userRec { return us.recs.At(slot) }

// count returns the number of users, with or without an account.
func (us *userTable) count() int { return us.accounts.Len() + us.withoutAccount }

// setPassword stores a password hash; "" removes it.
// hasRoomFor reports whether n more users can be stored. A restore rejects a snapshot with more, so every command that
// adds a user must ask first.
func (us *userTable) hasRoomFor(n int) bool { return us.count()+n <= contract.MaxUsers }

func errTooManyUsers() *session.Error { return reject.ClusterLimit("users") }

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
	us.releasePin(slot)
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
	rec := userRec{serial: us.serial, lastNumber: us.floor, createdMS: us.env.ClockMS, roles: roleUser}
	return us.store(rec, []byte(name))
}

// store inserts and indexes a record.
func (us *userTable) store(rec userRec, name []byte) userSlot {
	slot := us.recs.Alloc(us.env.SnapshotGen)
	rec.name = us.arena.Put(name)
	*us.mutable(slot) = rec
	us.byName.Insert(us.env.Hasher.HashUntrusted(name), slot)
	us.adjustCounts(slot, 1)
	return slot
}

// adjustCounts adds a record to (n = 1) or removes it from (n = -1) the counters and the account list.
func (us *userTable) adjustCounts(slot userSlot, delta int) {
	us.adjustApplicationBytes(slot, int64(delta))
	rec := us.at(slot)
	if rec.secondFactors != 0 && delta > 0 {
		us.enrolled.ReplaceOrInsert(accountIndexKey{slot: slot})
	} else if rec.secondFactors != 0 {
		us.enrolled.Delete(accountIndexKey{slot: slot})
	}
	if !rec.hasAccount() {
		us.withoutAccount += delta
		return
	}
	if rec.roles&roleAdmin != 0 {
		us.admins += delta
		if !rec.isDisabled() {
			us.enabledAdmins += delta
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
	return u.hasAccount() && !u.isDisabled() && u.roles&roleAdmin != 0 && us.enabledAdmins == 1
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
	us.arena.Free(rec.revocations)
	us.arena.Free(rec.preferences)
	*us.mutable(slot), *us.links.At(slot) = userRec{}, userLinks{}
	us.recs.Release(slot)
}

// isInUse reports whether a user has an account, second factors, a stored session or a place in the purge queue.
func (us *userTable) isInUse(slot userSlot) bool {
	u := us.at(slot)
	return u.outlivesSessions() || us.hasRevokedSessionsToPurge(u) || us.links.At(slot).hasSessions()
}

// rename gives a user an unused name. The caller must first remove the user from the counters and the account list with
// adjustCounts.
func (us *userTable) rename(slot userSlot, u *userRec, name string) {
	us.byName.Remove(us.env.Hasher.HashUntrusted(us.arena.Get(u.name)), slot)
	us.arena.Replace(&u.name, []byte(name))
	us.byName.Insert(us.env.Hasher.HashUntrusted([]byte(name)), slot)
}
