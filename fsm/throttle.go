package fsm

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// throttleKey identifies a throttle counter.
type throttleKey struct {
	network [16]byte // the client network, or its subnet if user has the flag attemptBySubnet; zero = unknown
	// user holds 16 bits of the user name's hash and the flag attemptByUser; both are 0 in a counter for all users. It
	// also holds the flags attemptBySubnet and attemptByAccount.
	user uint32
}

const (
	attemptByUser   = 1 << 16
	attemptBySubnet = 1 << 17
	// attemptByAccount marks a user's counter for all networks on which the user is not known. Its network is zero.
	attemptByAccount = 1 << 18
)

func (k throttleKey) encode() (key ttlmap.Key) {
	binary.LittleEndian.PutUint32(key[copy(key[:], k.network[:]):], k.user)
	return key
}

func decodeThrottleKey(key ttlmap.Key) throttleKey {
	return throttleKey{network: [16]byte(key[:]), user: binary.LittleEndian.Uint32(key[16:])}
}

// throttleCounterDelayMS returns the milliseconds until a counter has capacity for one more attempt.
func (s *state) throttleCounterDelayMS(k throttleKey, limit leakyBucketLimit, clock int64) int64 {
	if counter := s.attempts.Get(k.encode(), clock); counter != nil && limit.shareMS != 0 {
		return max(0, counter.ExpiryMS-clock+limit.shareMS-limit.windowMS)
	}
	return 0
}

// countLoginAttempt adds a login attempt to a throttle counter. It returns the counter's run ID: the serial number of
// the first attempt since the counter was last empty.
//
// A counter is a leaky bucket, stored as a map entry that expires when the bucket has drained. Each attempt postpones
// the expiry by l.shareMS, and the bucket's capacity is l.windowMS. The entry's value is the run ID.
func (s *state) countLoginAttempt(k throttleKey, l leakyBucketLimit) (firstAttemptSerial uint64) {
	s.attemptSerial++
	counter := ttlmap.Entry[uint64]{Key: k.encode(), Value: s.attemptSerial, ExpiryMS: s.clock}
	if old := s.attempts.Get(counter.Key, s.clock); old != nil {
		counter = *old
	}
	counter.ExpiryMS += l.shareMS
	s.attempts.Put(counter, contract.MaxAttemptCounters)
	return counter.Value
}

// uncountLoginAttempt refunds one login attempt, worth shareMS, to a throttle counter. It does nothing if the counter
// has drained since the attempt, which shows in a different run ID.
func (s *state) uncountLoginAttempt(k throttleKey, firstAttemptSerial uint64, shareMS int64) {
	if counter := s.attempts.GetForUpdate(k.encode()); counter != nil && counter.Value == firstAttemptSerial {
		if counter.ExpiryMS -= shareMS; counter.ExpiryMS <= s.clock {
			s.attempts.Delete(counter.Key) // or refunded attempts from many networks would evict the counters that matter
		}
	}
}

// resetAttempts removes the counters that match, and returns how many of them were not empty. It scans at most
// contract.MaxAttemptCounters, which takes a millisecond.
func (s *state) resetAttempts(match func(throttleKey) bool) (removed uint64) {
	s.attempts.DeleteFunc(func(counter *ttlmap.Entry[uint64]) bool {
		matches := match(decodeThrottleKey(counter.Key))
		removed += uint64(boolToByte(matches && counter.ExpiryMS > s.clock))
		return matches
	})
	return removed
}

// AttemptLimit is the burst size of a login throttle counter. Attempts are replenished evenly over Window. The zero
// value means no limit.
type AttemptLimit struct {
	Attempts int
	Window   time.Duration
}

// leakyBucketLimit is an AttemptLimit in leaky-bucket form. The zero value means no limit.
type leakyBucketLimit struct{ shareMS, windowMS int64 }

// newLeakyBucketLimit validates and converts a limit; nil means no limit.
func newLeakyBucketLimit(l *fsmpb.AttemptLimit) (leakyBucketLimit, bool) {
	if l == nil {
		return leakyBucketLimit{}, true
	}
	ok := l.Attempts >= 1 && l.Attempts <= contract.MaxAttempts && l.WindowMs >= int64(l.Attempts) &&
		l.WindowMs <= contract.MaxAttemptWindow.Milliseconds()
	if !ok {
		return leakyBucketLimit{}, false
	}
	return leakyBucketLimit{shareMS: l.WindowMs / int64(l.Attempts), windowMS: l.WindowMs}, true
}

// subnetLimit returns the limit for a whole subnet, which applies in addition to the per-address limit.
func (l leakyBucketLimit) subnetLimit() leakyBucketLimit {
	return leakyBucketLimit{shareMS: subnetAttemptCost(l.shareMS), windowMS: l.windowMS}
}

// subnetAttemptCost returns what an attempt adds to its subnet's counter, or 0 if it is not counted.
func subnetAttemptCost(shareMS int64) int64 {
	if shareMS == 0 {
		return 0
	}
	return max(1, shareMS/contract.SubnetAttemptsFactor)
}

// throttleKeys identifies the throttle counters that a login attempt counts against. An unknown address has no address
// or subnet counter.
type throttleKeys struct {
	user, address, subnetUser, subnet, account throttleKey
	unknown                                    bool // the address is unknown
	// isNewNetwork reports whether the counters of the subnet and the account apply too. They do not for a user who has
	// logged in from this network before, so an attacker elsewhere, even one with an account, cannot exhaust that user's
	// attempts.
	isNewNetwork bool
}

func newThrottleKeys(address []byte, userHash uint32) (k throttleKeys, ok bool) {
	if !validAddress(address) || userHash >= attemptByUser {
		return k, false
	}
	network, subnet := throttleNetworkOf(address), throttleSubnetOf(address)
	return throttleKeys{
		user: throttleKey{network, attemptByUser | userHash}, address: throttleKey{network: network},
		subnetUser: throttleKey{
			subnet, attemptBySubnet | attemptByUser | userHash,
		}, subnet: throttleKey{subnet, attemptBySubnet},
		account: throttleKey{user: attemptByAccount | attemptByUser | userHash},
		unknown: len(address) == 0, isNewNetwork: len(address) != 0,
	}, true
}

// throttleKeysFor returns the counters that currently apply to an attempt.
func (s *state) throttleKeysFor(address []byte, userHash uint32) (k throttleKeys, ok bool) {
	k, ok = newThrottleKeys(address, userHash)
	k.isNewNetwork = k.isNewNetwork && !s.hasRecentLogin(k.user)
	return k, ok
}

// valid reports whether k is a key that newThrottleKeys can produce.
func (k throttleKey) valid() bool {
	if k.user&attemptByAccount != 0 {
		return k.network == [16]byte{} && k.user&^(attemptByUser-1) == attemptByAccount|attemptByUser
	}
	if k.user&attemptByUser == 0 && k.user&(attemptByUser-1) != 0 || k.user >= attemptBySubnet<<1 {
		return false
	}
	if k.user&attemptBySubnet != 0 {
		return throttleSubnetOf(k.network[:]) == k.network
	}
	return throttleNetworkOf(k.network[:]) == k.network
}

// throttleNetworkOf returns the client network (clientnet.Network) of a login attempt's address as 16 bytes, all
// zero if the address is unknown.
func throttleNetworkOf(address []byte) (n [16]byte) {
	if len(address) == len(n) {
		n = clientNetwork([16]byte(address))
	}
	return n
}

// throttleSubnetOf is clientnet.Subnet in the log's form.
func throttleSubnetOf(address []byte) (n [16]byte) {
	if len(address) == len(n) {
		n = clientnet.Subnet(netip.AddrFrom16([16]byte(address))).As16()
	}
	return n
}

func (s *state) chargeLoginAttempt(c *fsmpb.TakeAttempt, r *fsmpb.Result) *session.Error {
	keys, ok := s.throttleKeysFor(c.Address, c.UserHash)
	perUser, okUser := newLeakyBucketLimit(c.PerUser)
	perAddress, okAddress := newLeakyBucketLimit(c.PerAddress)
	perAccount, okAccount := newLeakyBucketLimit(c.PerAccount)
	if !ok || !okUser || !okAddress || !okAccount {
		return errMalformedCommand()
	}
	if keys.unknown {
		perAddress = leakyBucketLimit{}
	}
	if wait, field := s.throttleDelayMS(keys, perUser, perAddress, s.clock); wait > 0 {
		return errThrottled(field, c.PerUser, c.PerAddress, wait)
	}
	if wait := s.accountDelayMS(keys, perAccount, s.clock); wait > 0 {
		return contract.ErrAccountThrottled(time.Duration(wait) * time.Millisecond)
	}
	taken := &fsmpb.Attempt{
		Address:        bytes.Clone(c.Address),
		UserHash:       c.UserHash,
		UserShareMs:    perUser.shareMS,
		AddressShareMs: perAddress.shareMS,
	}
	if perUser.shareMS != 0 {
		taken.UserRun = s.countLoginAttempt(keys.user, perUser)
	}
	if perAddress.shareMS != 0 {
		taken.AddressRun = s.countLoginAttempt(keys.address, perAddress)
	}
	if perUser.shareMS != 0 && keys.isNewNetwork {
		taken.SubnetUserRun = s.countLoginAttempt(keys.subnetUser, perUser.subnetLimit())
	}
	if perAddress.shareMS != 0 && keys.isNewNetwork {
		taken.SubnetRun = s.countLoginAttempt(keys.subnet, perAddress.subnetLimit())
	}
	if perAccount.shareMS != 0 && keys.isNewNetwork {
		taken.AccountRun, taken.AccountShareMs = s.countLoginAttempt(keys.account, perAccount), perAccount.shareMS
	}
	s.activity.countFailedLogin()
	r.Payload = &fsmpb.Result_Attempt{Attempt: taken}
	return nil
}

// throttleDelayMS returns the time until all counters allow an attempt, and whether the slowest is a "user" or an
// "address" counter.
func (s *state) throttleDelayMS(
	k throttleKeys, perUser, perAddress leakyBucketLimit, clock int64,
) (ms int64, field string) {
	ms = s.throttleCounterDelayMS(k.user, perUser, clock)
	if k.unknown {
		return ms, "user"
	}
	byAddress := s.throttleCounterDelayMS(k.address, perAddress, clock)
	if k.isNewNetwork {
		ms = max(ms, s.throttleCounterDelayMS(k.subnetUser, perUser.subnetLimit(), clock))
		byAddress = max(byAddress, s.throttleCounterDelayMS(k.subnet, perAddress.subnetLimit(), clock))
	}
	if byAddress > ms {
		return byAddress, "address"
	}
	return ms, "user"
}

// accountDelayMS returns the time until the account's counter allows an attempt, or 0 if that counter does not apply.
func (s *state) accountDelayMS(k throttleKeys, perAccount leakyBucketLimit, clock int64) int64 {
	if !k.isNewNetwork {
		return 0
	}
	return s.throttleCounterDelayMS(k.account, perAccount, clock)
}

func (s *state) refundLoginAttempt(c *fsmpb.RefundAttempt) *session.Error {
	if c.Attempt == nil || !s.isValidLoginAttempt(c.Attempt) {
		return errMalformedCommand()
	}
	s.refundThrottleCounters(c.Attempt)
	if c.Correct {
		s.recordRecentLoginFromNetwork(c.Attempt.Address)
		s.recordRecentUserLoginFromNetwork(c.Attempt)
	}
	return nil
}

// resetLoginThrottle applies a ResetAttempts.
func (s *state) resetLoginThrottle(c *fsmpb.ResetAttempts, r *fsmpb.Result) *session.Error {
	byUser := c.User != ""
	if byUser == (len(c.Address) != 0) || byUser && !validUserName(c.User) || !validAddress(c.Address) ||
		c.UserHash >= attemptByUser || !byUser && c.UserHash != 0 {
		return errMalformedCommand()
	}
	if _, err := s.authorize(c.Caller, 0); err != nil {
		return err
	}
	match := matchUserCounters(c.UserHash)
	if !byUser {
		match = matchAddressCounters(c.Address)
	}
	count := s.resetAttempts(match)
	setResultCount(r, count)
	if s.events != nil {
		s.events.add(Event{Kind: EventUnlocked, User: c.User, Address: parseAddress(c.Address), Count: count})
	}
	return nil
}

// matchUserCounters matches a user's counters at all addresses.
func matchUserCounters(hash uint32) func(throttleKey) bool {
	return func(k throttleKey) bool { return k.user&^(attemptBySubnet|attemptByAccount) == attemptByUser|hash }
}

// matchAddressCounters matches the counters of an address's network and subnet, for all users.
func matchAddressCounters(address []byte) func(throttleKey) bool {
	network, subnet := throttleNetworkOf(address), throttleSubnetOf(address)
	return func(k throttleKey) bool {
		if k.user&attemptBySubnet != 0 {
			return k.network == subnet
		}
		return k.network == network && k.user&attemptByAccount == 0
	}
}

// isValidLoginAttempt reports whether a could have been returned by takeAttempt.
func (s *state) isValidLoginAttempt(a *fsmpb.Attempt) bool {
	_, ok := newThrottleKeys(a.Address, a.UserHash)
	known := len(a.Address) != 0
	share := func(run, subnetRun uint64, ms int64) bool {
		return run <= s.attemptSerial && subnetRun <= s.attemptSerial && ms >= 0 &&
			ms <= contract.MaxAttemptWindow.Milliseconds() &&
			(run != 0) == (ms != 0) &&
			(subnetRun == 0 || run != 0 && known)
	}
	return ok && share(a.UserRun, a.SubnetUserRun, a.UserShareMs) && share(a.AddressRun, a.SubnetRun, a.AddressShareMs) &&
		share(a.AccountRun, 0, a.AccountShareMs)
}

// refundThrottleCounters removes a valid attempt from its counters.
func (s *state) refundThrottleCounters(a *fsmpb.Attempt) {
	if a == nil {
		return
	}
	s.activity.uncountFailedLogin()
	keys, _ := newThrottleKeys(a.Address, a.UserHash)
	s.uncountLoginAttempt(keys.user, a.UserRun, a.UserShareMs)
	s.uncountLoginAttempt(keys.address, a.AddressRun, a.AddressShareMs)
	s.uncountLoginAttempt(keys.subnetUser, a.SubnetUserRun, subnetAttemptCost(a.UserShareMs))
	s.uncountLoginAttempt(keys.subnet, a.SubnetRun, subnetAttemptCost(a.AddressShareMs))
	s.uncountLoginAttempt(keys.account, a.AccountRun, a.AccountShareMs)
}

// LoginThrottleDelay returns how long an attempt must wait at the given replicated time, according to this node; 0 = it
// is allowed. An invalid address means unknown. It does not count the attempt.
func (m *Machine) LoginThrottleDelay(
	address netip.Addr,
	userHash uint16,
	perUser, perAddress AttemptLimit,
	clockMS int64,
) (wait time.Duration, field string) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	var raw []byte
	if address.IsValid() {
		a := address.As16()
		raw = a[:]
	} else {
		perAddress = AttemptLimit{}
	}
	keys, _ := m.state.throttleKeysFor(raw, uint32(userHash))
	user, _ := newLeakyBucketLimit(perUser.Proto())
	byAddress, _ := newLeakyBucketLimit(perAddress.Proto())
	ms, field := m.state.throttleDelayMS(keys, user, byAddress, max(clockMS, m.state.clock))
	return time.Duration(ms) * time.Millisecond, field
}

// AccountThrottleDelay is LoginThrottleDelay for the limit per account, which applies only to a valid address from
// whose network the user has not logged in within contract.KnownNetworkLifetime.
func (m *Machine) AccountThrottleDelay(
	address netip.Addr, userHash uint16, perAccount AttemptLimit, clockMS int64,
) time.Duration {
	if !address.IsValid() {
		return 0
	}
	return withReadLock(m, func(s *state) time.Duration {
		raw := address.As16()
		keys, _ := s.throttleKeysFor(raw[:], uint32(userHash))
		limit, _ := newLeakyBucketLimit(perAccount.Proto())
		return time.Duration(s.accountDelayMS(keys, limit, max(clockMS, s.clock))) * time.Millisecond
	})
}

// Proto converts the limit for a command. It returns nil for no limit.
func (l AttemptLimit) Proto() *fsmpb.AttemptLimit {
	if l.Attempts == 0 {
		return nil
	}
	return &fsmpb.AttemptLimit{Attempts: uint32(l.Attempts), WindowMs: l.Window.Milliseconds()}
}

// recordRecentLoginFromNetwork records a successful password login from an address, if the address is known.
func (s *state) recordRecentLoginFromNetwork(address []byte) {
	if len(address) != 0 {
		s.recordRecentLogin(throttleKey{network: throttleNetworkOf(address)})
	}
}

// recordRecentUserLoginFromNetwork remembers that a user (as a 16-bit hash) has logged in from a network. The login
// throttle then exempts that user and network from the subnet counters: see throttleKeys.isNewNetwork.
func (s *state) recordRecentUserLoginFromNetwork(a *fsmpb.Attempt) {
	if keys, ok := newThrottleKeys(a.Address, a.UserHash); ok && !keys.unknown {
		s.recordRecentLogin(keys.user)
	}
}

// recordRecentLogin stores k for contract.KnownNetworkLifetime. If the table is full, it evicts the least recently used
// entry.
func (s *state) recordRecentLogin(k throttleKey) {
	expiry := s.clock + contract.KnownNetworkLifetime.Milliseconds()
	s.knownNetworks.Put(ttlmap.Entry[struct{}]{Key: k.encode(), ExpiryMS: expiry}, contract.MaxKnownNetworks)
}

// recordPasswordSuccess refunds a login's attempt and remembers its network. A trusted login checks no password, so its
// network is not remembered.
func (s *state) recordPasswordSuccess(c *fsmpb.CreateSession) {
	s.refundThrottleCounters(c.Attempt)
	switch {
	case c.Trusted:
	case c.Attempt != nil:
		// the client's address, or the calling service's if it did not pass one
		s.recordRecentLoginFromNetwork(c.Attempt.Address)
		s.recordRecentUserLoginFromNetwork(c.Attempt)
	default:
		s.recordRecentLoginFromNetwork(c.Address) // throttling is off
	}
}

// HasRecentLoginFrom reports whether any user logged in with a password from the network of address (session.Network)
// within contract.KnownNetworkLifetime. It ignores which user, so it cannot be used to enumerate users. It returns
// false for an invalid address.
func (m *Machine) HasRecentLoginFrom(address netip.Addr) bool {
	if !address.IsValid() {
		return false
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	raw := address.As16()
	return m.state.hasRecentLogin(throttleKey{network: throttleNetworkOf(raw[:])})
}

func (s *state) hasRecentLogin(k throttleKey) bool {
	return s.knownNetworks.Get(k.encode(), s.clock) != nil
}
