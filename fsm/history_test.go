package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// history generates random commands over few users, policies, keys and requests, so that they often interact.
type history struct {
	*rand.Rand
	made  int // keys and ids used so far
	next  int // the last successor, which is often rotated again
	last  uint64
	crowd bool // mostly logins, under limits

	applications int            // percentage of application commands
	keys         map[string]int // the latest key of each application

	attempts []*fsmpb.Attempt // taken, the last few
	sealKeys int              // the last id given

	m             *fsm.Machine // the target of the commands; nil = no migrations
	filled        bool         // starts with an import
	numbers       uint64       // the highest number of an imported session
	movedUsers    map[string]*fsmpb.StoredUser
	movedSessions []*fsmpb.StoredSession
}

// follow lets the history migrate sessions into and out of a machine.
func (h *history) follow(m *fsm.Machine) {
	_, last := m.SealKeys()
	h.m, h.sealKeys = m, int(last)
}

func newHistory(seed uint64) *history {
	return &history{Rand: rand.New(rand.NewPCG(seed, 1)), applications: 10, keys: map[string]int{}}
}

var (
	historyUsers    = []string{"ann", "bob", "cid", "dora", "émile", "frank"}
	historyPolicies = []string{"default", "short", "long", "bearer"}
	historyNodes    = []string{"node-a", "node-b", "node-c"}
)

// firstNode is the one that reads.
func firstNode() string { return historyNodes[0] }

func pick[T any](h *history, from []T) T { return from[h.IntN(len(from))] }

func (h *history) chance(percent int) bool { return h.IntN(100) < percent }

// known returns the number of an issued key, usually a recent one. Its session may have ended.
func (h *history) known() int {
	if h.chance(50) {
		return max(0, h.made-1-h.IntN(10))
	}
	return h.IntN(h.made + 2)
}

func (h *history) address() []byte {
	switch h.IntN(10) {
	case 0:
		return []byte{1, 2, 3} // malformed
	case 1, 2, 3:
		return nil
	}
	a := pick(h, historyAddresses).As16()
	return a[:]
}

// historyAddresses has clients with one address, and two with several.
var historyAddresses = []netip.Addr{
	netip.MustParseAddr("10.0.0.0"), netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"),
	netip.MustParseAddr("2001:db8:0:1::1"), netip.MustParseAddr("2001:db8:0:1::2"), netip.MustParseAddr("2001:db8:0:2::1"),
}

func (h *history) caller() *fsmpb.Caller {
	switch h.IntN(10) {
	case 0:
		return nil
	case 1:
		return &fsmpb.Caller{KeyHash: []byte("short")}
	case 2, 3:
		a := callerKey(h.known())
		if h.chance(40) {
			a = verified(pick(h, historyUsers), h.last)
			if a.Verified.External = h.chance(20); a.Verified.External && h.chance(70) {
				a.Verified.UserVersion = 0
			}
		}
		a.OrOwner, a.Validated = h.chance(50), h.chance(50)
		for _, r := range []fsmpb.Role{fsmpb.Role_ROLE_USER, fsmpb.Role_ROLE_SERVICE, fsmpb.Role_ROLE_ADMIN, 9} {
			if h.IntN(6) == 0 {
				a.AnyOf = append(a.AnyOf, r)
			}
		}
		return a
	}
	return system()
}

// advance is how far the leader's clock moves to the next entry.
func (h *history) advance() int64 {
	switch h.IntN(10) {
	case 0, 1, 2:
		return 0
	case 3:
		return -500
	case 4:
		if h.chance(5) {
			return int64(h.IntN(700_000))
		}
		if h.chance(3) {
			return int64(h.IntN(70_000))
		}
		return int64(h.IntN(20_000))
	}
	return int64(h.IntN(300))
}

func (h *history) entry() []*fsmpb.Command {
	commands := make([]*fsmpb.Command, h.IntN(9))
	for i := range commands {
		commands[i] = h.command()
	}
	return commands
}

// touchBatch touches native sessions and session keys, of which some have ended or have another TTL.
func (h *history) touchBatch() *fsmpb.Command {
	stored, _, _ := h.m.ListSessions(session.Filter{}, 0, 0, 100, 100)
	var touches []*fsmpb.Touch
	for range h.IntN(6) {
		t := &fsmpb.Touch{
			Id: bytesOf(idOf(h.known())), UsedMs: h.m.ClockMS() + 500 - int64(h.IntN(5000)), Tickle: h.chance(30),
		}
		if len(stored) > 0 && h.chance(60) {
			r, hash := pick(h, stored), hashOf(h.IntN(historyNames))
			t.KeyHash, t.TtlMs = hash[:], pick(h, []int64{0, r.IdleMS, r.IdleMS})
			if h.chance(70) {
				t.Id = r.ID[:]
			}
		}
		if h.chance(60) { // the values of session keys are single digits
			old := h.IntN(2)
			t.Timestamps = timestampUpdate(fmt.Sprint(old+1+h.IntN(2-old)), 0, fmt.Sprint(old))
		}
		if h.chance(2) {
			t.Id = t.Id[1:]
		}
		touches = append(touches, t)
	}
	return touchBatch(touches...)
}

func (h *history) command() *fsmpb.Command {
	if c := h.migrationCommand(); c != nil {
		return c
	}
	if h.crowd && h.chance(85) {
		return h.crowded()
	}
	if h.chance(h.applications) {
		return h.application()
	}
	if h.chance(6) {
		return h.seal()
	}
	if h.chance(4) {
		return h.challenge()
	}
	if h.chance(2) {
		return h.lease()
	}
	if h.chance(12) {
		if h.chance(75) {
			return takeAttempt(h.takeAttempt())
		}
		return giveBack(h.attempt())
	}
	if h.chance(6) {
		return h.alter()
	}
	if h.chance(8) {
		return h.relation()
	}
	if h.m != nil && h.chance(4) {
		return h.touchBatch()
	}
	switch n := h.IntN(103); {
	case n < 38:
		return create(h.create())
	case n < 47:
		return rotate(h.rotation())
	case n < 57:
		c := &fsmpb.TouchSession{
			KeyHash: h.key(),
			Address: h.address(), Caller: h.optionalCaller(), Tickle: h.chance(50), Validated: h.chance(50),
		}
		if h.m != nil && h.chance(50) {
			c.UsedMs = max(0, h.m.ClockMS()+500-int64(h.IntN(5000)))
		}
		return &fsmpb.Command{Kind: &fsmpb.Command_TouchSession{TouchSession: c}}
	case n < 66:
		return patch(h.patch())
	case n < 72:
		return h.revoke()
	case n < 76:
		c := &fsmpb.RevokeSessions{Caller: h.caller()}
		for range h.IntN(5) {
			c.Ids = append(c.Ids, bytesOf(idOf(h.known())))
		}
		return revokeMany(c)
	case n < 80:
		c := &fsmpb.RevokeUserSessions{User: h.user(), Caller: h.caller(), Permanent: h.chance(40)}
		if h.chance(50) {
			c.ExceptId = bytesOf(idOf(h.known()))
		}
		return revokeUser(c)
	case n < 88:
		return putUser(h.putUser())
	case n < 90:
		return h.upgradePassword()
	case n < 93:
		return deleteUser(
			&fsmpb.DeleteUser{Name: h.user(), Caller: h.caller(), ExpectedVersion: h.version()},
		)
	case n < 97:
		return putPolicy(h.putPolicy())
	case n < 98:
		return deletePolicy(
			&fsmpb.DeletePolicy{Name: pick(h, historyPolicies), Caller: h.caller(), ExpectedVersion: h.version()},
		)
	case n < 99 && h.chance(50):
		return loginFailed(h.loginFailed())
	case n < 99:
		return &fsmpb.Command{
			Kind: &fsmpb.Command_SetFormatLevel{SetFormatLevel: &fsmpb.SetFormatLevel{Level: uint32(h.IntN(2))}},
		}
	case n < 100:
		return &fsmpb.Command{Kind: &fsmpb.Command_NoOp{NoOp: &fsmpb.NoOp{}}}
	}
	return putLimits(h.putLimits())
}

// limit returns a valid limit, no limit, or an invalid one.
func (h *history) limit(limit, impossible int) *uint32 {
	if h.chance(3) {
		return ptr(uint32(impossible))
	}
	if h.chance(50) {
		return ptr(uint32(0))
	}
	if !h.crowd {
		limit *= 5 // reached occasionally
	}
	return ptr(uint32(1 + h.IntN(limit)))
}

func (h *history) putLimits() *fsmpb.PutLimits {
	c := &fsmpb.PutLimits{OnLimit: fsmpb.OnLimit(h.IntN(5)), Caller: h.caller(), ExpectedVersion: h.version()}
	if h.chance(80) {
		c.MaxSessions = h.limit(30, contract.MaxSessions+1)
	}
	return c
}

func (h *history) takeAttempt() *fsmpb.TakeAttempt {
	limit := func() *fsmpb.AttemptLimit {
		switch h.IntN(12) {
		case 0:
			return nil
		case 1:
			return &fsmpb.AttemptLimit{Attempts: uint32(h.IntN(3)), WindowMs: int64(h.IntN(3))}
		}
		return &fsmpb.AttemptLimit{Attempts: uint32(1 + h.IntN(4)), WindowMs: 1000 * int64(1+h.IntN(5))}
	}
	c := &fsmpb.TakeAttempt{Address: h.network(), UserHash: uint32(h.IntN(4)), PerUser: limit(), PerAddress: limit()}
	if h.chance(2) {
		c.UserHash = 1 << 16
	}
	if h.chance(25) {
		c.ServiceHash = uint32(1 + h.IntN(2))
	}
	return c
}

// network is an address, sometimes one of IPv6 that shares its network with others.
func (h *history) network() []byte {
	if h.chance(60) {
		return h.address()
	}
	return append([]byte{0x20, 1, 0xd, 0xb8, 0, byte(h.IntN(2)), 0, byte(h.IntN(2))}, 0, 0, 0, 0, 0, 0, 0, byte(h.IntN(4)))
}

// attempt returns one that was taken, already refunded, or never taken; sometimes nil.
func (h *history) attempt() *fsmpb.Attempt {
	if len(h.attempts) == 0 || h.chance(10) {
		return nil
	}
	a := pick(h, h.attempts)
	if h.chance(10) {
		return &fsmpb.Attempt{
			Address:     a.Address,
			UserHash:    a.UserHash,
			UserRun:     h.Uint64N(20),
			UserShareMs: int64(h.IntN(3)) * 1000,
		}
	}
	return a
}

func (h *history) optionalCaller() *fsmpb.Caller {
	if h.chance(70) {
		return nil
	}
	return h.caller()
}

// version returns a user or policy version that may be current, based on the last one that the test noted.
func (h *history) version() *uint64 {
	switch h.IntN(8) {
	case 0:
		return ptr(h.last)
	case 1:
		return ptr(uint64(h.IntN(5)))
	}
	return nil
}

func (h *history) create() *fsmpb.CreateSession {
	n := h.made
	if h.chance(4) {
		n = h.known()
	} else {
		h.made++
	}
	c := trustedLogin(n, h.user())
	c.Address = h.address()
	if h.chance(20) {
		c.Caller = h.caller()
	}
	if h.chance(25) {
		c.Trusted, c.UserVersion = false, h.last
		if h.chance(70) {
			c.Caller = nil
		}
		h.makeExternal(c)
	}
	if h.chance(40) {
		c.Policy = pick(h, append(historyPolicies, "missing"))
	}
	if h.chance(30) {
		c.UserAgent = fmt.Sprintf("agent/%d", h.IntN(5))
	}
	c.KeyFormat = h.keyFormat(c.Policy)
	c.AttributesLocal = c.Policy == "short" != h.chance(3)
	c.WritesLocal = c.AttributesLocal && h.chance(30)
	c.Permanent, c.BindAddress, c.NodeOnly = h.chance(8), h.chance(8), h.chance(30)
	if h.chance(15) {
		c.IdleMs = ptr(pick(h, []int64{-1, 0, 10, 1000, 5000, 60_000, 200_000}))
	}
	if h.chance(15) {
		c.Attempt = h.attempt()
	}
	for range h.IntN(3) {
		c.Attributes = append(c.Attributes, &fsmpb.Attribute{Name: pick(h, []string{"a", "b", "c"}), Value: h.value()})
	}
	if c.AttributesLocal && h.chance(95) {
		for _, a := range c.Attributes {
			a.Name = "hydrastore." + a.Name
		}
	}
	if h.chance(40) {
		c.Idempotency = &fsmpb.Idempotency{
			ScopeHash: bytesOf(keyOf(-1 - h.IntN(6))),
			BodyHash:  bytesOf(keyOf(-100 - h.IntN(2))),
		}
	}
	h.relate(c)
	switch h.IntN(20) {
	case 0, 1:
		c.Replaces, c.ReplacesValidated = bytesOf(keyOf(h.known())), h.chance(30)
		if h.chance(40) {
			c.CarriedDigest = h.carriedDigest()
		}
		if h.chance(40) {
			c.Carried = []*fsmpb.Attribute{{Name: "carried", Value: h.plainValue()}}
		}
	case 2:
		c.Replaces = []byte("short")
	}
	if h.chance(15) {
		c.RevokeId = bytesOf(idOf(h.known()))
	}
	return c
}

// carriedDigest is usually that of a session without node-carried attributes.
func (h *history) carriedDigest() []byte {
	if h.chance(5) {
		return []byte{1, 2, 3}
	}
	if h.chance(30) {
		return digestInheritedAttributeBlob(fsm.Attribute{Name: contract.CredentialsAttribute, Value: h.plainValue()})
	}
	return digestInheritedAttributeBlob()
}

func (h *history) rotation() *fsmpb.RotateSession {
	successor := h.made
	if h.chance(4) {
		successor = h.known()
	} else {
		h.made++
	}
	key := h.next
	if h.chance(20) {
		key = h.known()
	}
	h.next = successor
	c := rotationRequest(key, successor)
	c.Validated = h.chance(50)
	if h.chance(85) {
		return c
	}
	c.Address, c.Caller = h.address(), h.optionalCaller()
	if h.chance(15) {
		c.SealedSuccessor = c.SealedSuccessor[1:]
	}
	switch h.IntN(3) {
	case 0:
		c.Reauthentication = &fsmpb.Reauthentication{UserVersion: h.last, External: h.chance(50), Roles: h.externalRoles()}
		if c.Reauthentication.External && h.chance(70) {
			c.Reauthentication.UserVersion = 0
		}
	case 1:
		c.Reauthentication = &fsmpb.Reauthentication{Trusted: true}
	}
	return c
}

// makeExternal turns some logins into externally verified ones.
func (h *history) makeExternal(c *fsmpb.CreateSession) {
	if h.chance(50) {
		return
	}
	c.External = &fsmpb.ExternalLogin{GrantsPolicy: h.chance(40), Roles: h.externalRoles()}
	if h.chance(60) {
		c.UserVersion = 0
	}
}

// externalRoles returns roles as a directory's groups would give them.
func (h *history) externalRoles() *fsmpb.RoleList {
	if h.chance(50) {
		return nil
	}
	l := &fsmpb.RoleList{}
	for range h.IntN(3) {
		l.Roles = append(l.Roles, fsmpb.Role(1+h.IntN(3)))
	}
	if h.chance(4) {
		l.Roles = append(l.Roles, 9)
	}
	return l
}

func (h *history) upgradePassword() *fsmpb.Command {
	c := &fsmpb.UpgradePassword{User: pick(h, historyUsers), ExpectedVersion: h.last}
	if h.chance(90) {
		c.PasswordHash = fmt.Sprintf("hash-%d", h.IntN(3))
	}
	if h.chance(40) {
		c.Md5Verifier = h.verifier()
	}
	return upgradePassword(c)
}

func (h *history) seal() *fsmpb.Command {
	switch h.IntN(8) {
	case 0, 1:
		c := putSealKey(h.sealKey())
		if h.chance(10) {
			c.Salt = nil
		}
		return sealCommand(c)
	case 2:
		ids := make([]uint32, h.IntN(4))
		for i := range ids {
			ids[i] = h.sealKey()
		}
		return holdSealKeys(fmt.Sprint("node-", h.IntN(70)), ids...)
	case 3:
		return pick(h, []*fsmpb.Command{sealQuery().Command(), fsm.SealKeyReply{Node: "node-1"}.Command()})
	}
	if h.chance(20) {
		return replaceSealed(
			&fsmpb.ReplaceSealed{
				User:    pick(h, historyUsers),
				Changes: []*fsmpb.SealedChange{{Old: h.verifier(), New: h.verifier()}},
			},
		)
	}
	c := &fsmpb.ReplaceSealed{Id: bytesOf(idOf(h.known()))}
	for range h.IntN(4) {
		c.Changes = append(c.Changes, &fsmpb.SealedChange{
			Name: pick(h, []string{"a", "b", "c", "d"}), Old: h.sealedValue(), New: h.sealedValue()})
	}
	return replaceSealed(c)
}

// verifier returns a verifier that is usually valid.
func (h *history) verifier() []byte {
	if h.chance(5) {
		return h.sealedValue()
	}
	return sealedMD5(uint32(max(0, h.sealKeys-h.IntN(3))), byte(h.IntN(2)))
}

// The hours of random histories: those around the test's beginning, and what its clocks can reach.
const historyHours = 8

func historyHour(n int64) int64 { return start - start%3_600_000 + (n-2)*3_600_000 }

func (h *history) challenge() *fsmpb.Command {
	hour := historyHour(2 + int64(h.IntN(3)))
	if h.chance(20) {
		hour = historyHour(int64(h.IntN(historyHours)))
	}
	if h.chance(40) {
		secret := make([]byte, h.IntN(3))
		if h.chance(50) {
			secret = sealedValue(uint32(h.IntN(3)), byte(h.IntN(3)))
		}
		return putSecret(&fsmpb.PutChallengeSecret{HourMs: hour, Secret: secret})
	}
	c := &fsmpb.UseChallenge{Hash: bytesOf(idOf(h.IntN(20))), HourMs: hour, ExpiryMs: start + int64(h.IntN(100))*60_000}
	if h.chance(5) {
		c.Hash, c.HourMs = c.Hash[h.IntN(2):], c.HourMs+int64(h.IntN(2))
	}
	return useChallenge(c)
}

// sealKey is an id that may have been given, or is the next.
func (h *history) sealKey() uint32 { return uint32(h.IntN(2) + h.sealKeys) }

func (h *history) sealedValue() []byte {
	return sealedValue(uint32(max(0, h.sealKeys-h.IntN(3))), byte(h.IntN(2)))
}

func (h *history) value() []byte {
	if h.sealKeys > 0 && h.chance(40) {
		return h.sealedValue()
	}
	return h.plainValue()
}

func (h *history) plainValue() []byte { return []byte(fmt.Sprintf("%d", h.IntN(1<<h.IntN(40)))) }

func (h *history) patch() *fsmpb.PatchAttributes {
	c := &fsmpb.PatchAttributes{
		KeyHash:   bytesOf(keyOf(h.known())),
		Address:   h.address(),
		Caller:    h.caller(),
		Validated: h.chance(50),
	}
	if h.chance(20) {
		c.IfVersion = ptr(h.last)
	}
	for range h.IntN(4) {
		change := &fsmpb.AttributeChange{Name: pick(h, []string{"a", "b", "c", "d", contract.CredentialsAttribute})}
		if change.Delete = h.chance(30); !change.Delete {
			change.Value = h.value()
		}
		c.Changes = append(c.Changes, change)
	}
	return c
}

// alter changes per-session settings or user preferences.
func (h *history) alter() *fsmpb.Command {
	var changes []*fsmpb.AttributeChange
	for range h.IntN(3) {
		change := &fsmpb.AttributeChange{Name: pick(h, []string{"hydrastore.a", "hydrastore.b", "hydrastore.b", "c"})}
		if change.Delete = h.chance(30); !change.Delete {
			change.Value = h.value()
		}
		changes = append(changes, change)
	}
	key := bytesOf(keyOf(h.known()))
	if h.chance(40) {
		return patchPreferences(
			&fsmpb.PatchPreferences{KeyHash: key, Address: h.address(), Changes: changes, Validated: h.chance(50)},
		)
	}
	c := &fsmpb.AlterSession{
		KeyHash:   key,
		Address:   h.address(),
		Caller:    h.optionalCaller(),
		Changes:   changes,
		Validated: h.chance(50),
	}
	if h.chance(60) {
		c.IdleMs = ptr(pick(h, []int64{-1, 0, 10, 1000, 5000, 60_000, 200_000}))
	}
	return alter(c)
}

func (h *history) revoke() *fsmpb.Command {
	c := &fsmpb.RevokeSession{Caller: h.caller()}
	if h.chance(50) {
		c.KeyHash, c.Caller, c.Address = h.key(), h.optionalCaller(), h.address()
	} else {
		c.Id = bytesOf(idOf(h.known()))
	}
	return revoke(c)
}

func (h *history) loginFailed() *fsmpb.LoginFailed {
	c := &fsmpb.LoginFailed{Address: h.address(), Reason: fsmpb.LoginFailed_Reason(h.IntN(8))}
	if h.chance(50) {
		c.User = pick(h, historyUsers)
	}
	if h.chance(30) {
		c.Count = h.Uint64N(100)
	}
	return c
}

func (h *history) putUser() *fsmpb.PutUser {
	c := &fsmpb.PutUser{
		Name: h.user(), Mode: fsmpb.PutUser_Mode(h.IntN(4)), Caller: h.caller(), ExpectedVersion: h.version(),
	}
	if h.chance(40) {
		c.PasswordHash = ptr(fmt.Sprintf("hash-%d", h.IntN(3)))
	}
	if h.chance(40) {
		c.Roles = &fsmpb.RoleList{Roles: []fsmpb.Role{fsmpb.Role(1 + h.IntN(3))}}
	}
	if h.chance(30) {
		c.Policies = &fsmpb.NameList{}
		for range h.IntN(3) {
			c.Policies.Names = append(c.Policies.Names, pick(h, historyPolicies))
		}
	}
	if h.chance(20) {
		c.Disabled = ptr(h.chance(50))
	}
	if h.chance(30) {
		c.ExceptId = bytesOf(idOf(h.known()))
	}
	c.RevokePermanent = h.chance(30)
	if h.chance(30) {
		c.Md5Login = ptr(h.chance(70))
	}
	if h.chance(20) {
		c.Md5Verifier = h.verifier()
	}
	return c
}

func (h *history) putPolicy() *fsmpb.PutPolicy {
	idle, absolute := int64(h.IntN(8))*1000, int64(h.IntN(6))*4000
	c := timers(pick(h, historyPolicies), idle, absolute, int64(h.IntN(4))*100-1)
	c.AttributesWrite = fsmpb.AttributesWriter(1 + h.IntN(2))
	c.Mode = fsmpb.PutPolicy_Mode(h.IntN(4))
	c.Caller, c.ExpectedVersion = h.caller(), h.version()
	h.rules(c)
	if h.chance(30) {
		c.IdleMs = nil
	}
	if h.chance(30) {
		c.AbsoluteMs = nil
	}
	c.RotateGraceMs = ptr(int64(h.IntN(4)) * 700)
	if h.chance(20) {
		c.RotateGraceMs = nil
	}
	if h.chance(50) {
		h.putPolicyLimits(c)
	}
	return c
}

// rules gives a policy those fields that may be absent.
func (h *history) rules(c *fsmpb.PutPolicy) {
	if h.chance(60) {
		c.InactivityMs = ptr(int64(h.IntN(4)) * 2000)
	}
	if h.chance(40) {
		c.NoTickle = ptr(h.chance(30))
	}
	if h.chance(70) {
		c.PermanentAllowed = ptr(h.chance(70))
	}
	if h.chance(70) {
		c.KeyFormat = h.keyFormat(c.Name)
	}
	if h.chance(70) {
		c.AttributesLocal = ptr(c.Name == "short" != h.chance(3))
	}
	if h.chance(50) {
		c.LongerIdleAllowed = ptr(h.chance(50))
	}
	if h.chance(50) {
		c.BindAddress = pick(h, []fsmpb.AddressBinding{1, 1, 1, 2, 3})
	}
}

// keyFormat is usually the named policy's format, so that its logins succeed.
func (h *history) keyFormat(policy string) fsmpb.KeyFormat {
	if h.chance(3) {
		return fsmpb.KeyFormat(h.IntN(7))
	}
	return map[string]fsmpb.KeyFormat{"long": fsmpb.KeyFormat_KEY_FORMAT_HEX32,
		"bearer": fsmpb.KeyFormat_KEY_FORMAT_WS}[policy]
}

func (h *history) putPolicyLimits(c *fsmpb.PutPolicy) {
	if h.chance(50) {
		c.MaxSessionsPerUser = h.limit(4, contract.MaxSessionsPerOwner+1)
	}
	if h.chance(50) {
		c.MaxSessionsPerAddress = h.limit(5, contract.MaxSessionsPerOwner+1)
	}
	if h.chance(50) {
		c.MaxSessions = h.limit(15, contract.MaxSessions+1)
	}
	if h.chance(70) {
		c.OnLimit = fsmpb.OnLimit(h.IntN(5))
	}
	if h.chance(30) {
		c.SingleSession = ptr(h.chance(30))
	}
	if h.chance(30) {
		c.PermanentCounted = ptr(h.chance(60))
	}
}

func (h *history) filter() (f session.Filter) {
	if h.chance(50) {
		f.User = pick(h, historyUsers)
	}
	if h.chance(40) {
		f.ClientAddress = pick(h, historyAddresses)
	}
	if h.chance(30) {
		f.Policy = pick(h, historyPolicies)
	}
	f.Permanent = h.chance(40)
	if h.chance(30) {
		f.IdleLongerThan = time.Duration(h.IntN(3000)) * time.Millisecond
	}
	return f
}

// historyNames is how many Redis keys the applications of random histories use. Each gets half, because salts keep
// their hashes apart.
const historyNames = 12

var (
	historyApplications = []string{"shop", "desk"}
	historyAppUsers     = []string{"", "shop/1", "shop/2", "desk/1", "desk/"}
)

// user is occasionally an application or an application user.
func (h *history) user() string {
	if h.chance(5) {
		return pick(h, append(historyApplications, historyAppUsers[1:]...))
	}
	return pick(h, historyUsers)
}

// key is occasionally the hash of an application's Redis key, which cannot authenticate.
func (h *history) key() []byte {
	if h.chance(5) {
		return bytesOf(hashOf(h.name(h.IntN(2))))
	}
	return bytesOf(keyOf(h.known()))
}

// name returns an argument for sessionKey.
func (h *history) name(application int) int { return h.IntN(historyNames)/2*2 + application }

func (h *history) application() *fsmpb.Command {
	which := h.IntN(len(historyApplications))
	name := historyApplications[which]
	key, known := h.keys[name]
	if !known || h.chance(4) {
		return h.putApplication(name)
	}
	if h.chance(2) {
		return deleteApplication(&fsmpb.DeleteApplication{Name: name, Caller: h.caller()})
	}
	by := callerKey(key)
	if h.chance(4) {
		by = h.caller()
	}
	c := &fsmpb.Transact{Caller: by}
	for range 1 + h.IntN(3) {
		c.Transactions = append(c.Transactions, transaction(h.made, h.operation(which)))
		h.made++
	}
	return transact(c)
}

func (h *history) putApplication(name string) *fsmpb.Command {
	c := application(name, h.made)
	c.Create, c.Settings.Policy = h.chance(80), pick(h, append(historyPolicies, "default", "default"))
	if name == "desk" {
		c.Settings.Realm = session.ClusterRealm
	}
	if h.chance(20) {
		c.Caller = h.caller()
	}
	if !c.Create {
		c.Salt = nil
	}
	h.keys[name] = h.made
	h.made++
	return putApplication(c)
}

func (h *history) operation(which int) (op *fsmpb.Operation) {
	key := func() string { return sessionKey(h.name(which)) }
	ttl, value := pick(h, []string{"300", "5000", "60000", "2000000"}), fmt.Sprint(h.IntN(3))
	op = pick(h, []*fsmpb.Operation{
		operation("get", key()), operation("get", key()), operation("del", key()), operation("pexpire", key(), ttl),
		operation("rename", key(), key()), operation("set", key(), value), operation("set", key(), value, "nx"),
		operation("set", key(), value, "keepttl"), operation("set", key(), value, "px", ttl),
		operation("set", key(), value, "px", ttl),
	})
	op.Db = uint32(h.IntN(5) / 4)
	if op.Name == "set" {
		hint := &fsmpb.OwnerHint{Owner: pick(h, append(historyAppUsers, "", "ann", "bob")), FreshIds: h.chance(10)}
		hint.LoginChangesId = h.chance(10)
		op.Hints = append(op.Hints, hint)
		if h.chance(10) && h.m != nil {
			hint.LoadedSeq = max(1, h.m.LastSessionSeq()-h.Uint64N(5))
		}
	}
	return op
}
