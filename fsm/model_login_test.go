package fsm_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// modelCounter counts the attempts of a network, or of a network and a user. Counters are listed in order of their last
// attempt.
type modelCounter struct {
	name    string
	run     uint64
	emptyAt int64
}

const maxModelWindow = 24 * 3600 * 1000

// modelCounters are the names of an attempt's counters.
type modelCounters struct{ user, address, subnetUser, subnet string }

// countersOf names the counters of an attempt.
func countersOf(address []byte, user uint32) (c modelCounters, ok bool) {
	network, subnet := string(address), "subnet "
	switch {
	case len(address) != 16:
		network = "unknown"
	case string(address[:12]) != "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\xff":
		network = string(address[:8])
		subnet += string(address[:6])
	default:
		subnet += string(address[:15])
	}
	by := "/" + string(rune(user))
	return modelCounters{network + by, network, subnet + by, subnet}, goodAddress(address) && user < 1<<16
}

// via returns the counters of the attempts that a service relays.
func (c modelCounters) via(service uint32) modelCounters {
	prefix := fmt.Sprint(service, " ")
	return modelCounters{prefix + c.user, prefix + c.address, prefix + c.subnetUser, prefix + c.subnet}
}

// modelSubnetShare returns what an attempt with this share adds to its subnet's counters.
func modelSubnetShare(share int64) int64 {
	if share == 0 {
		return 0
	}
	return max(1, share/3)
}

// share is what one attempt adds; 0 = no limit.
func share(l *fsmpb.AttemptLimit) (share, window int64, ok bool) {
	if l == nil {
		return 0, 0, true
	}
	if l.Attempts < 1 || l.Attempts > 1_000_000 || l.WindowMs < int64(l.Attempts) || l.WindowMs > maxModelWindow {
		return 0, 0, false
	}
	return l.WindowMs / int64(l.Attempts), l.WindowMs, true
}

func (m *model) counter(name string) *modelCounter {
	if i := slices.IndexFunc(m.counters, func(c *modelCounter) bool { return c.name == name }); i >= 0 {
		return m.counters[i]
	}
	return nil
}

func (m *model) wait(name string, share, window int64) int64 {
	c := m.counter(name)
	if c == nil || share == 0 {
		return 0
	}
	return max(0, max(0, c.emptyAt-m.clock)+share-window)
}

func (m *model) takeAttempt(c *fsmpb.TakeAttempt, r *fsmpb.Result) {
	k, ok := countersOf(c.Address, c.UserHash)
	known := m.networks[k.user] > m.clock
	k = k.via(c.ServiceHash)
	userShare, userWindow, ok1 := share(c.PerUser)
	addressShare, addressWindow, ok2 := share(c.PerAddress)
	if !ok || !ok1 || !ok2 {
		set(r, session.CodeInvalid, "")
		return
	}
	if len(c.Address) == 0 {
		addressShare, known = 0, true
	}
	userOfSubnet, addressOfSubnet := modelSubnetShare(userShare), modelSubnetShare(addressShare)
	if known {
		userOfSubnet, addressOfSubnet = 0, 0
	}
	byUser := max(m.wait(k.user, userShare, userWindow), m.wait(k.subnetUser, userOfSubnet, userWindow))
	byAddress := max(m.wait(k.address, addressShare, addressWindow), m.wait(k.subnet, addressOfSubnet, addressWindow))
	if byUser > 0 || byAddress > 0 {
		set(r, session.CodeThrottled, "user")
		if byAddress > byUser {
			r.Rejection.Field = ""
		}
		r.Rejection.RetryAfterMs = max(byUser, byAddress)
		return
	}
	r.Payload = &fsmpb.Result_Attempt{Attempt: &fsmpb.Attempt{
		Address: c.Address, UserHash: c.UserHash, ServiceHash: c.ServiceHash,
		UserRun: m.countAttempt(
			k.user,
			userShare,
		), UserShareMs: userShare, AddressRun: m.countAttempt(k.address, addressShare), AddressShareMs: addressShare,
		SubnetUserRun: m.countAttempt(k.subnetUser, userOfSubnet), SubnetRun: m.countAttempt(k.subnet, addressOfSubnet),
	}}
}

// countAttempt counts an attempt and returns the counter's run.
func (m *model) countAttempt(name string, share int64) uint64 {
	if share == 0 {
		return 0
	}
	m.attempts++
	c := m.counter(name)
	if c == nil || c.emptyAt <= m.clock {
		c = &modelCounter{name, m.attempts, m.clock}
	}
	c.emptyAt += share
	m.counters = append(slices.DeleteFunc(m.counters, func(o *modelCounter) bool { return o.name == name }), c)
	return c.run
}

// validAttempt reports whether an attempt could have been taken.
func (m *model) validAttempt(a *fsmpb.Attempt) bool {
	_, ok := countersOf(a.GetAddress(), a.GetUserHash())
	for _, one := range []struct {
		run, subnet uint64
		share       int64
	}{{a.GetUserRun(), a.GetSubnetUserRun(), a.GetUserShareMs()}, {a.GetAddressRun(), a.GetSubnetRun(),
		a.GetAddressShareMs()}} {
		ok = ok && one.run <= m.attempts && one.share >= 0 && one.share <= maxModelWindow &&
			(one.run == 0) == (one.share == 0)
		if one.subnet != 0 {
			ok = ok && one.subnet <= m.attempts && one.run != 0 && len(a.GetAddress()) != 0
		}
	}
	return ok
}

func (m *model) giveBack(a *fsmpb.Attempt) {
	k, _ := countersOf(a.GetAddress(), a.GetUserHash())
	k = k.via(a.GetServiceHash())
	m.drain(k.user, a.GetUserRun(), a.GetUserShareMs())
	m.drain(k.address, a.GetAddressRun(), a.GetAddressShareMs())
	m.drain(k.subnetUser, a.GetSubnetUserRun(), modelSubnetShare(a.GetUserShareMs()))
	m.drain(k.subnet, a.GetSubnetRun(), modelSubnetShare(a.GetAddressShareMs()))
}

func (m *model) drain(name string, run uint64, share int64) {
	if c := m.counter(name); c != nil && c.run == run {
		c.emptyAt -= share
		if c.emptyAt <= m.clock {
			m.counters = slices.DeleteFunc(m.counters, func(o *modelCounter) bool { return o == c })
		}
	}
}

// rememberNetwork notes that a password from an address was right.
func (m *model) rememberNetwork(address []byte) {
	if len(address) != 0 {
		k, _ := countersOf(address, 0)
		m.networks[k.address] = m.clock + 30*24*3600*1000
	}
}

// rememberUser notes whose password was right there.
func (m *model) rememberUser(a *fsmpb.Attempt) {
	if len(a.Address) != 0 {
		k, _ := countersOf(a.Address, a.UserHash)
		m.networks[k.user] = m.clock + 30*24*3600*1000
	}
}

// passwordWasRight refunds a login's attempt and remembers its network.
func (m *model) passwordWasRight(c *fsmpb.CreateSession) {
	m.giveBack(c.Attempt)
	switch {
	case c.Trusted:
	case c.Attempt != nil:
		m.rememberNetwork(c.Attempt.Address)
		m.rememberUser(c.Attempt)
	default:
		m.rememberNetwork(c.Address)
	}
}

// pruneCounters drops empty counters, oldest first, up to the first non-empty one.
func (m *model) pruneCounters() {
	for len(m.counters) > 0 && m.counters[0].emptyAt <= m.clock {
		m.counters = m.counters[1:]
	}
}

// modelSecret signs the challenges of an hour.
type modelSecret struct {
	hour   int64
	secret string
}

func (s modelSecret) end() int64 { return s.hour + 4_200_000 }

type modelUsed struct {
	hash string
	end  int64
}

func (m *model) pruneChallenges() {
	m.secrets = slices.DeleteFunc(m.secrets, func(s modelSecret) bool { return s.end() <= m.clock })
	for len(m.used) > 0 && m.used[0].end <= m.clock {
		m.used = m.used[1:]
	}
}

func (m *model) putChallengeSecret(c *fsmpb.PutChallengeSecret, r *fsmpb.Result) {
	s := modelSecret{c.HourMs, string(c.Secret)}
	switch {
	case c.HourMs%3_600_000 != 0 || c.HourMs < 0 || len(s.secret) == 0 || len(s.secret) > 128:
		set(r, session.CodeInvalid, "")
	case s.hour > m.clock || s.end() <= m.clock:
		set(r, session.CodeConflict, "hour")
	case slices.ContainsFunc(m.secrets, func(known modelSecret) bool {
		return known.hour == s.hour &&
			!underOtherKeys(known.secret, s.secret)
	}):
		count(r, 0)
	default:
		m.secrets = append(slices.DeleteFunc(m.secrets, func(known modelSecret) bool { return known.hour == s.hour }), s)
		slices.SortFunc(m.secrets, func(a, b modelSecret) int { return cmp.Compare(a.hour, b.hour) })
		count(r, 1)
	}
}

// underOtherKeys: a sealed value has a zero, four bytes of its key's id, and at least 29 more.
func underOtherKeys(a, b string) bool {
	sealed := func(s string) bool { return len(s) > 33 && s[0] == 0 }
	return sealed(a) && sealed(b) && a[1:5] != b[1:5]
}

func (m *model) knowsHour(hour int64) bool {
	return slices.ContainsFunc(m.secrets, func(s modelSecret) bool { return s.hour == hour })
}

func (m *model) useChallenge(c *fsmpb.UseChallenge, r *fsmpb.Result) {
	used := slices.ContainsFunc(m.used, func(u modelUsed) bool { return u.hash == string(c.Hash) })
	switch {
	case len(c.Hash) != 16 || c.HourMs%3_600_000 != 0 || c.HourMs < 0 || c.ExpiryMs <= c.HourMs ||
		c.ExpiryMs > c.HourMs+4_200_000:
		set(r, session.CodeInvalid, "")
	case c.ExpiryMs <= m.clock:
		set(r, session.CodeUnauthenticated, contract.FieldChallenge)
	case used || !m.knowsHour(c.HourMs):
		set(r, session.CodeUnauthenticated, "")
	default:
		m.used = append(m.used, modelUsed{string(c.Hash), c.ExpiryMs})
	}
}

// isWellFormedSealedMD5Hash accepts a sealed MD5 or an empty value.
func isWellFormedSealedMD5Hash(v []byte) bool { return len(v) == 0 || (len(v) == 49 && v[0] == 0) }

func (m *model) replaceVerifier(c *fsmpb.ReplaceSealed, r *fsmpb.Result) {
	u := m.users[c.User]
	switch {
	case len(c.Id) > 0 || len(c.Changes) != 1 || c.Changes[0].Name != "" || sealedBy(string(c.Changes[0].New)) == 0 ||
		len(c.Changes[0].New) != 49 ||
		!m.mayStore(c.Changes[0].New):
		set(r, session.CodeInvalid, "")
	case u == nil || !u.stored:
		set(r, session.CodeNotFound, "user")
	case u.verifier == "" || u.verifier != string(c.Changes[0].Old):
		count(r, 0)
	default:
		u.verifier = string(c.Changes[0].New)
		count(r, 1)
	}
}

// sealedBy gives the id of the key that a value is sealed with; 0 = none.
func sealedBy(value string) uint32 {
	if len(value) <= 33 || value[0] != 0 {
		return 0
	}
	return uint32(value[1])<<24 | uint32(value[2])<<16 | uint32(value[3])<<8 | uint32(value[4])
}

// carriedDigest hashes the attributes that the node carries over to a replacing login.
func (s *modelSession) carriedDigest() []byte {
	var carried []fsm.Attribute
	for _, name := range slices.Sorted(maps.Keys(s.attributes)) {
		if value := s.attributes[name]; name == "credentials" || sealedBy(value) != 0 {
			carried = append(carried, fsm.Attribute{Name: name, Value: []byte(value)})
		}
	}
	return digestInheritedAttributeBlob(carried...)
}

func digestInheritedAttributeBlob(all ...fsm.Attribute) []byte {
	digest := fsm.InheritedAttributesDigest(all)
	return digest[:]
}

func (m *model) mayStore(value []byte) bool {
	if len(value) == 0 || value[0] != 0 {
		return true
	}
	key := sealedBy(string(value))
	return key != 0 && slices.Contains(m.sealKeys, key)
}

// sealUses counts the values that are sealed with a key.
func (m *model) sealUses(id uint32) (n int) {
	for _, s := range m.sessions {
		for _, value := range s.attributes {
			if sealedBy(value) == id {
				n++
			}
		}
	}
	for _, u := range m.users {
		if sealedBy(u.verifier) == id {
			n++
		}
	}
	return n
}

func (m *model) putSealKey(c *fsmpb.PutSealKey, r *fsmpb.Result) {
	switch {
	case len(c.Salt) != 16 || len(c.Check) != 16 || c.MemoryKib*c.Iterations*c.Parallelism == 0:
		set(r, session.CodeInvalid, "")
		return
	case c.After != m.lastSealKey:
		set(r, session.CodeConflict, "after")
		return
	}
	if len(m.sealKeys) == 16 {
		unused := slices.IndexFunc(m.sealKeys, func(id uint32) bool { return m.sealUses(id) == 0 && !m.isMoved(id) })
		if unused < 0 {
			set(r, session.CodeTooLarge, "seal_keys")
			return
		}
		m.sealKeys = slices.Delete(m.sealKeys, unused, unused+1)
	}
	m.lastSealKey++
	m.sealKeys = append(m.sealKeys, m.lastSealKey)
	r.Payload = &fsmpb.Result_Version{Version: uint64(m.lastSealKey)}
}

func (m *model) holdSealKeys(c *fsmpb.HoldSealKeys, r *fsmpb.Result) {
	if c.Node == "" || !slices.IsSorted(c.Ids) || slices.Contains(c.Ids, 0) ||
		len(slices.Compact(slices.Clone(c.Ids))) != len(c.Ids) {
		set(r, session.CodeInvalid, "")
		return
	}
	m.holders = slices.DeleteFunc(m.holders, func(h fsm.SealKeyHolder) bool { return h.Node == c.Node })
	m.holders = append(m.holders, fsm.SealKeyHolder{Node: c.Node, IDs: c.Ids})
	m.holders = m.holders[max(0, len(m.holders)-64):]
}

func (m *model) replaceSealed(c *fsmpb.ReplaceSealed, r *fsmpb.Result) {
	if c.User != "" {
		m.replaceVerifier(c, r)
		return
	}
	s := m.byID(c.Id)
	if !m.alive(s) {
		set(r, session.CodeNotFound, "")
		return
	}
	seen := map[string]bool{}
	for _, change := range c.Changes {
		if sealedBy(string(change.New)) == 0 || !m.mayStore(change.New) || seen[change.Name] {
			set(r, session.CodeInvalid, "attributes")
			return
		}
		seen[change.Name] = true
	}
	count(r, 0)
	for _, change := range c.Changes {
		if was, there := s.attributes[change.Name]; there && sealedBy(was) != 0 && was == string(change.Old) {
			s.attributes[change.Name] = string(change.New)
			count(r, r.GetCount()+1)
		}
	}
}
