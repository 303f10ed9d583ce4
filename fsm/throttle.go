package fsm

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

// attemptKey says what a counter counts.
type attemptKey struct {
	network [16]byte // session.Network of the address, or with attemptBySite session.Site; zero = unknown
	// attemptByUser and 16 bits of the user's hash, or neither for all attempts from the network; and the other bits below
	user uint32
}

const (
	attemptByUser = 1 << 16
	attemptBySite = 1 << 17
)

func (k attemptKey) encode() (key ttlmap.Key) {
	binary.LittleEndian.PutUint32(key[copy(key[:], k.network[:]):], k.user)
	return key
}

func decodeAttemptKey(key ttlmap.Key) attemptKey {
	return attemptKey{network: [16]byte(key[:]), user: binary.LittleEndian.Uint32(key[16:])}
}

// attemptWait returns the milliseconds until a counter has capacity for one more attempt.
func (s *state) attemptWait(k attemptKey, l attemptLimit, clock int64) int64 {
	if counter := s.attempts.Get(k.encode(), clock); counter != nil && l.shareMS != 0 {
		return max(0, counter.ExpiryMS-clock+l.shareMS-l.windowMS)
	}
	return 0
}

// countAttempt adds an attempt to a counter and returns its run: the serial of the first attempt since it was empty.
//
// A counter is a leaky bucket whose capacity is the window. Each attempt adds its share, and the bucket drains in real
// time, so the entry's expiry is its whole level. The entry's value is the run.
func (s *state) countAttempt(k attemptKey, l attemptLimit) (run uint64) {
	s.attemptSerial++
	counter := ttlmap.Entry[uint64]{Key: k.encode(), Value: s.attemptSerial, ExpiryMS: s.clock}
	if old := s.attempts.Get(counter.Key, s.clock); old != nil {
		counter = *old
	}
	counter.ExpiryMS += l.shareMS
	s.attempts.Put(counter, session.MaxAttemptCounters)
	return counter.Value
}

// uncountAttempt takes a share back, unless the counter has drained and started another run since.
func (s *state) uncountAttempt(k attemptKey, run uint64, shareMS int64) {
	if counter := s.attempts.Update(k.encode()); counter != nil && counter.Value == run {
		counter.ExpiryMS = max(0, counter.ExpiryMS-shareMS)
	}
}

// forgetAttempts removes the counters that match, and returns how many of them were not empty. It scans at most
// session.MaxAttemptCounters, which takes a millisecond.
func (s *state) forgetAttempts(match func(attemptKey) bool) (removed uint64) {
	s.attempts.DeleteFunc(func(counter *ttlmap.Entry[uint64]) bool {
		matches := match(decodeAttemptKey(counter.Key))
		removed += uint64(bit(matches && counter.ExpiryMS > s.clock))
		return matches
	})
	return removed
}

// AttemptLimit is how many attempts a counter of the login throttle lets through at once; they come back evenly over
// the window. The zero limit is none.
type AttemptLimit struct {
	Attempts int
	Window   time.Duration
}

// attemptLimit is an AttemptLimit as counters see it; the zero limit is none.
type attemptLimit struct{ shareMS, windowMS int64 }

// newAttemptLimit judges a limit; nil is none.
func newAttemptLimit(l *fsmpb.AttemptLimit) (attemptLimit, bool) {
	if l == nil {
		return attemptLimit{}, true
	}
	ok := l.Attempts >= 1 && l.Attempts <= session.MaxAttempts && l.WindowMs >= int64(l.Attempts) &&
		l.WindowMs <= session.MaxAttemptWindow.Milliseconds()
	if !ok {
		return attemptLimit{}, false
	}
	return attemptLimit{shareMS: l.WindowMs / int64(l.Attempts), windowMS: l.WindowMs}, true
}

// siteLimit is the limit of a whole site, whose addresses have counters of their own beside it.
func (l attemptLimit) siteLimit() attemptLimit {
	return attemptLimit{shareMS: siteShare(l.shareMS), windowMS: l.windowMS}
}

// siteShare is what an attempt adds to a counter of its site; 0 where it is not counted.
func siteShare(shareMS int64) int64 {
	if shareMS == 0 {
		return 0
	}
	return max(1, shareMS/session.SiteAttempts)
}

// attemptKeys says which counters an attempt is counted by. An unknown address has none of its own, and belongs to no
// site.
type attemptKeys struct {
	user, address, siteUser, site attemptKey
	unknown                       bool // the address is
	// bySite tells that the site's counters count, too. They do not for a user who has logged in from the network before:
	// no neighbour can use up that user's attempts, not even one with an account.
	bySite bool
}

func newAttemptKeys(address []byte, userHash uint32) (k attemptKeys, ok bool) {
	if !validAddress(address) || userHash >= attemptByUser {
		return k, false
	}
	network, site := attemptNetwork(address), attemptSite(address)
	return attemptKeys{
		user: attemptKey{network, attemptByUser | userHash}, address: attemptKey{network: network},
		siteUser: attemptKey{site, attemptBySite | attemptByUser | userHash}, site: attemptKey{site, attemptBySite},
		unknown: len(address) == 0, bySite: len(address) != 0,
	}, true
}

// attemptKeys says which counters count an attempt at this moment.
func (s *state) attemptKeys(address []byte, userHash uint32) (k attemptKeys, ok bool) {
	k, ok = newAttemptKeys(address, userHash)
	k.bySite = k.bySite && !s.knownNetwork(k.user)
	return k, ok
}

// possible tells whether an attempt can have been counted under k.
func (k attemptKey) possible() bool {
	if k.user&attemptByUser == 0 && k.user&(attemptByUser-1) != 0 || k.user >= attemptBySite<<1 {
		return false
	}
	if k.user&attemptBySite != 0 {
		return attemptSite(k.network[:]) == k.network
	}
	return attemptNetwork(k.network[:]) == k.network
}

// attemptNetwork is session.Network in the log's form: 16 bytes, all zero for an unknown address.
func attemptNetwork(address []byte) (n [16]byte) {
	if len(address) == len(n) {
		n = clientNetwork([16]byte(address))
	}
	return n
}

// attemptSite is session.Site in the log's form.
func attemptSite(address []byte) (n [16]byte) {
	if len(address) == len(n) {
		n = session.Site(netip.AddrFrom16([16]byte(address))).As16()
	}
	return n
}

func (s *state) takeAttempt(c *fsmpb.TakeAttempt, r *fsmpb.Result) *session.Error {
	keys, ok := s.attemptKeys(c.Address, c.UserHash)
	perUser, okUser := newAttemptLimit(c.PerUser)
	perAddress, okAddress := newAttemptLimit(c.PerAddress)
	if !ok || !okUser || !okAddress {
		return errMalformed()
	}
	if keys.unknown {
		perAddress = attemptLimit{}
	}
	if wait, field := s.attemptsWait(keys, perUser, perAddress, s.clock); wait > 0 {
		return errThrottled(field, c.PerUser, c.PerAddress, wait)
	}
	taken := &fsmpb.Attempt{
		Address:        bytes.Clone(c.Address),
		UserHash:       c.UserHash,
		UserShareMs:    perUser.shareMS,
		AddressShareMs: perAddress.shareMS,
	}
	if perUser.shareMS != 0 {
		taken.UserRun = s.countAttempt(keys.user, perUser)
	}
	if perAddress.shareMS != 0 {
		taken.AddressRun = s.countAttempt(keys.address, perAddress)
	}
	if perUser.shareMS != 0 && keys.bySite {
		taken.SubnetUserRun = s.countAttempt(keys.siteUser, perUser.siteLimit())
	}
	if perAddress.shareMS != 0 && keys.bySite {
		taken.SubnetRun = s.countAttempt(keys.site, perAddress.siteLimit())
	}
	s.activity.tried()
	r.Payload = &fsmpb.Result_Attempt{Attempt: taken}
	return nil
}

// attemptsWait tells how long it is until all counters have room, and whether the last one counts a user or an address.
func (s *state) attemptsWait(k attemptKeys, perUser, perAddress attemptLimit, clock int64) (ms int64, field string) {
	ms = s.attemptWait(k.user, perUser, clock)
	if k.unknown {
		return ms, "user"
	}
	byAddress := s.attemptWait(k.address, perAddress, clock)
	if k.bySite {
		ms = max(ms, s.attemptWait(k.siteUser, perUser.siteLimit(), clock))
		byAddress = max(byAddress, s.attemptWait(k.site, perAddress.siteLimit(), clock))
	}
	if byAddress > ms {
		return byAddress, "address"
	}
	return ms, "user"
}

func (s *state) giveBackAttempt(c *fsmpb.RefundAttempt) *session.Error {
	if c.Attempt == nil || !s.validAttempt(c.Attempt) {
		return errMalformed()
	}
	s.uncount(c.Attempt)
	if c.Correct {
		s.rememberNetwork(c.Attempt.Address)
		s.rememberUserOf(c.Attempt)
	}
	return nil
}

// forgetAttemptsOf applies a ResetAttempts.
func (s *state) forgetAttemptsOf(c *fsmpb.ResetAttempts, r *fsmpb.Result) *session.Error {
	byUser := c.User != ""
	if byUser == (len(c.Address) != 0) || byUser && !validUserName(c.User) || !validAddress(c.Address) ||
		c.UserHash >= attemptByUser || !byUser && c.UserHash != 0 {
		return errMalformed()
	}
	if _, err := s.judge(c.Caller, 0); err != nil {
		return err
	}
	match := byUserHash(c.UserHash)
	if !byUser {
		match = fromAddress(c.Address)
	}
	count := s.forgetAttempts(match)
	setCount(r, count)
	if s.events != nil {
		s.events.add(Event{Kind: EventUnlocked, User: c.User, Address: addressOf(c.Address), Count: count})
	}
	return nil
}

// byUserHash matches the counters of a user, at whatever address.
func byUserHash(hash uint32) func(attemptKey) bool {
	return func(k attemptKey) bool { return k.user&^attemptBySite == attemptByUser|hash }
}

// fromAddress matches the counters of an address's network and of its site, all users' included.
func fromAddress(address []byte) func(attemptKey) bool {
	network, site := attemptNetwork(address), attemptSite(address)
	return func(k attemptKey) bool {
		if k.user&attemptBySite != 0 {
			return k.network == site
		}
		return k.network == network
	}
}

// validAttempt tells whether a taken attempt is possible.
func (s *state) validAttempt(a *fsmpb.Attempt) bool {
	_, ok := newAttemptKeys(a.Address, a.UserHash)
	known := len(a.Address) != 0
	share := func(run, siteRun uint64, ms int64) bool {
		return run <= s.attemptSerial && siteRun <= s.attemptSerial && ms >= 0 &&
			ms <= session.MaxAttemptWindow.Milliseconds() &&
			(run != 0) == (ms != 0) &&
			(siteRun == 0 || run != 0 && known)
	}
	return ok && share(a.UserRun, a.SubnetUserRun, a.UserShareMs) && share(a.AddressRun, a.SubnetRun, a.AddressShareMs)
}

// uncount takes a valid attempt out of its counters.
func (s *state) uncount(a *fsmpb.Attempt) {
	if a == nil {
		return
	}
	s.activity.wasRight()
	keys, _ := newAttemptKeys(a.Address, a.UserHash)
	s.uncountAttempt(keys.user, a.UserRun, a.UserShareMs)
	s.uncountAttempt(keys.address, a.AddressRun, a.AddressShareMs)
	s.uncountAttempt(keys.siteUser, a.SubnetUserRun, siteShare(a.UserShareMs))
	s.uncountAttempt(keys.site, a.SubnetRun, siteShare(a.AddressShareMs))
}

// AttemptWait tells how long an attempt would have to wait at the given replicated time, as far as this node knows: 0 =
// it may be taken. The address may be invalid, which is unknown. It counts nothing.
func (m *Machine) AttemptWait(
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
	keys, _ := m.state.attemptKeys(raw, uint32(userHash))
	user, _ := newAttemptLimit(perUser.Proto())
	byAddress, _ := newAttemptLimit(perAddress.Proto())
	ms, field := m.state.attemptsWait(keys, user, byAddress, max(clockMS, m.state.clock))
	return time.Duration(ms) * time.Millisecond, field
}

// Proto is the limit as commands carry it; nil for none.
func (l AttemptLimit) Proto() *fsmpb.AttemptLimit {
	if l.Attempts == 0 {
		return nil
	}
	return &fsmpb.AttemptLimit{Attempts: uint32(l.Attempts), WindowMs: l.Window.Milliseconds()}
}

// rememberNetwork notes that somebody has just logged in from an address with a password; an unknown address is
// nobody's.
func (s *state) rememberNetwork(address []byte) {
	if len(address) != 0 {
		s.rememberFrom(attemptKey{network: attemptNetwork(address)})
	}
}

// rememberUserOf notes whose password was right in an attempt, as 16 bits of a hash. The login throttle alone asks for
// that: see attemptKeys.bySite.
func (s *state) rememberUserOf(a *fsmpb.Attempt) {
	if keys, ok := newAttemptKeys(a.Address, a.UserHash); ok && !keys.unknown {
		s.rememberFrom(keys.user)
	}
}

// rememberFrom keeps k for session.KnownNetworkLifetime. The one that was used least lately makes room for a new one
// when there are too many.
func (s *state) rememberFrom(k attemptKey) {
	expiry := s.clock + session.KnownNetworkLifetime.Milliseconds()
	s.knownNetworks.Put(ttlmap.Entry[struct{}]{Key: k.encode(), ExpiryMS: expiry}, session.MaxKnownNetworks)
}

// passwordWasRight gives the attempt of a log-in back and remembers from where it came. Where a service vouches for the
// user, no password was checked.
func (s *state) passwordWasRight(c *fsmpb.CreateSession) {
	s.uncount(c.Attempt)
	switch {
	case c.Trusted:
	case c.Attempt != nil:
		s.rememberNetwork(c.Attempt.Address) // that of the service, where it names no client
		s.rememberUserOf(c.Attempt)
	default:
		s.rememberNetwork(c.Address) // nothing is counted here
	}
}

// KnownNetwork reports whether somebody has logged in with a password from the network of address (session.Network)
// within session.KnownNetworkLifetime. It does not say who, so that it cannot tell which users there are. The address
// may be invalid, which is unknown.
func (m *Machine) KnownNetwork(address netip.Addr) bool {
	if !address.IsValid() {
		return false
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	raw := address.As16()
	return m.state.knownNetwork(attemptKey{network: attemptNetwork(raw[:])})
}

func (s *state) knownNetwork(k attemptKey) bool {
	return s.knownNetworks.Get(k.encode(), s.clock) != nil
}
