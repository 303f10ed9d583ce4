package fsm_test

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const codeThrottled = session.CodeThrottled

// try is an attempt with three tries in six seconds for a user from an address, and ten for the address.
func try(address string, user uint32) *fsmpb.Command {
	a := netip.MustParseAddr(address).As16()
	return takeAttempt(&fsmpb.TakeAttempt{
		Address: a[:], UserHash: user,
		PerUser: &fsmpb.AttemptLimit{
			Attempts: 3,
			WindowMs: 6000,
		}, PerAddress: &fsmpb.AttemptLimit{Attempts: 10, WindowMs: 10_000},
	})
}

func (l *log) wantThrottled(c *fsmpb.Command, field string, wait int64) {
	l.t.Helper()
	r := l.do(c)
	if codeOf(r) != codeThrottled || fieldOf(r) != field || r.GetRejection().GetRetryAfterMs() != wait {
		l.t.Fatalf("got %v, want %s throttled for %d ms", r, field, wait)
	}
}

func TestThrottle_ReplenishesEvenly(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for range 3 {
		l.must(try("192.0.2.1", 7))
	}
	l.wantThrottled(try("192.0.2.1", 7), "user", 2000)
	l.clock += 1999
	l.wantThrottled(try("192.0.2.1", 7), "user", 1)
	l.must(try("192.0.2.1", 8)) // another user
	l.must(try("192.0.2.2", 7)) // another address
	l.clock++
	l.must(try("192.0.2.1", 7))
	l.wantThrottled(try("192.0.2.1", 7), "user", 2000)
}

func TestThrottle_CountsAddressAcrossUsers(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for user := range uint32(10) {
		l.must(try("192.0.2.1", user))
	}
	l.wantThrottled(try("192.0.2.1", 11), "", 1000)
	// A rejected attempt is not counted, so the address is allowed again after RetryAfter.
	l.clock += 1000
	l.must(try("192.0.2.1", 11))
}

func TestThrottle_RefundsCorrectPassword(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putUser(account("ann", "hash")))
	version := l.must(putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Caller: system()})).
		GetVersion()
	for n := range 50 {
		c := trustedLogin(n, "ann")
		c.Trusted, c.Caller, c.UserVersion = false, nil, version
		c.Attempt = l.must(try("192.0.2.1", 7)).GetAttempt()
		l.must(create(c))
	}
	// A failed login refunds nothing by itself.
	wrong := trustedLogin(1, "ann") // the key is taken
	wrong.Attempt = l.must(try("192.0.2.1", 7)).GetAttempt()
	l.wantCode(create(wrong), codeConflict)
	l.must(try("192.0.2.1", 7))
	l.must(try("192.0.2.1", 7))
	l.wantCode(try("192.0.2.1", 7), codeThrottled)
	l.must(giveBack(wrong.Attempt))
	l.must(try("192.0.2.1", 7))
}

// A share that has drained cannot be refunded, because that would refund another attempt.
func TestThrottle_NoDoubleRefund(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	early := l.must(try("192.0.2.1", 7)).GetAttempt()
	l.clock += 2000
	for range 3 {
		l.must(try("192.0.2.1", 7))
	}
	l.must(giveBack(early))
	l.wantCode(try("192.0.2.1", 7), codeThrottled)
}

// All networks of one subnet together get three times the attempts of one network.
func TestThrottle_SubnetLimit(t *testing.T) {
	t.Parallel()
	for name, addresses := range map[string]func(n int) string{
		"a /48 of IPv6": func(n int) string { return fmt.Sprintf("2001:db8:0:%x::1", n) },
		"a /24 of IPv4": func(n int) string { return fmt.Sprintf("192.0.2.%d", n) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			var last *fsmpb.Attempt
			for n := range 9 { // 3 for the user from each address
				last = l.must(try(addresses(n), 7)).GetAttempt()
			}
			rejected := func(c *fsmpb.Command, field string, limit int64) {
				t.Helper()
				if r := l.do(c); codeOf(r) != codeThrottled || fieldOf(r) != field || r.GetRejection().GetRetryAfterMs() < 1 ||
					r.GetRejection().GetRetryAfterMs() > limit {
					t.Fatalf("got %v, want %s throttled for at most %d ms", r, field, limit)
				}
			}
			rejected(try(addresses(9), 7), "user", 2000/3)
			l.must(giveBack(last))
			l.must(try(addresses(9), 7))
			for n := range 21 { // 10 from each address, across all users
				l.must(try(addresses(10+n), uint32(100+n)))
			}
			rejected(try(addresses(40), 8), "", 1000/3)
			l.must(try("198.51.100.1", 7)) // another subnet
			l.must(try("2001:db8:1::1", 7))
			foreseen := l.m.CheckLoginThrottle(try(addresses(41), 9).GetTakeAttempt(), 0)
			if foreseen == nil || foreseen.RetryAfter < time.Millisecond || foreseen.RetryAfter > time.Second/3 ||
				foreseen.Field != "" {
				t.Errorf("foresees %+v, want the address throttled for at most a third of a second", foreseen)
			}
		})
	}
}

// Attackers in the same subnet, even ones with accounts, cannot lock out a user who has logged in from the network
// before.
func TestThrottle_SubnetSparesKnownUsers(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	logIn := func(address string, user uint32) {
		t.Helper()
		right := giveBack(l.must(try(address, user)).GetAttempt())
		right.GetRefundAttempt().Correct = true
		l.must(right)
	}
	logIn("192.0.2.200", 7)
	for n := range 9 { // 3 for the user from each address, and 9 from the subnet
		address := fmt.Sprintf("192.0.2.%d", n)
		logIn(address, 8)
		l.must(try(address, 7))
	}
	l.wantCode(try("192.0.2.100", 7), codeThrottled)
	for n := range 21 { // 30 from the subnet, across all users
		l.must(try(fmt.Sprintf("192.0.2.%d", 10+n), uint32(100+n)))
	}
	l.wantCode(try("192.0.2.101", 9), codeThrottled)
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{HashSeed: 5})
	for range 3 {
		l.must(try("192.0.2.200", 7))
	}
	l.wantCode(try("192.0.2.200", 7), codeThrottled) // by its own counter
}

func TestThrottle_CountsIPv6ByNetwork(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for _, a := range []string{"2001:db8::1", "2001:db8::2", "2001:db8:0:0:ffff::3"} {
		l.must(try(a, 7))
	}
	l.wantCode(try("2001:db8::4", 7), codeThrottled)
	l.must(try("2001:db8:0:1::1", 7))
	// v4-mapped is v4, so each address counts alone.
	for _, a := range []string{"::ffff:192.0.2.1", "192.0.2.1", "192.0.2.1", "192.0.2.2"} {
		l.must(try(a, 7))
	}
	l.wantCode(try("192.0.2.1", 7), codeThrottled)
}

func TestThrottle_UnknownAddressCountsByUser(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	limit := &fsmpb.AttemptLimit{Attempts: 1, WindowMs: 1000}
	l.must(takeAttempt(&fsmpb.TakeAttempt{UserHash: 1, PerUser: limit, PerAddress: limit}))
	l.must(takeAttempt(&fsmpb.TakeAttempt{UserHash: 2, PerUser: limit, PerAddress: limit}))
	l.wantThrottled(takeAttempt(&fsmpb.TakeAttempt{UserHash: 1, PerUser: limit, PerAddress: limit}), "user", 1000)
}

// At the limit, the least recently used counter is evicted.
func TestThrottle_BoundsCounters(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	limit := &fsmpb.AttemptLimit{Attempts: 1, WindowMs: contract.MaxAttemptWindow.Milliseconds()}
	at := func(n int) *fsmpb.Command {
		address := []byte{10: 0xff, 11: 0xff, 15: 0}
		binary.BigEndian.PutUint32(address[12:], uint32(n)<<8) // each in its own subnet, so an attempt has two counters
		return takeAttempt(&fsmpb.TakeAttempt{Address: address, PerAddress: limit})
	}
	flood := func(from, to int) {
		for from < to {
			var commands []*fsmpb.Command
			for ; len(commands) < 1000 && from < to; from++ {
				commands = append(commands, at(from))
			}
			l.apply(commands...)
		}
	}
	flood(0, contract.MaxAttemptCounters/2)
	l.wantCode(at(0), codeThrottled)
	l.must(at(contract.MaxAttemptCounters / 2)) // evicts the first one
	if st := l.m.Stats(); st.AttemptCounters != contract.MaxAttemptCounters {
		t.Fatalf("%d counters", st.AttemptCounters)
	}
	l.wantCode(at(1), codeThrottled)
	l.must(at(0))
	l.must(at(1)) // evicted by the previous attempt
	m := restored(t, snapshotOf(t, l.m), fsm.Options{HashSeed: 9})
	if st := m.Stats(); st.AttemptCounters != contract.MaxAttemptCounters {
		t.Fatalf("restored %d counters", st.AttemptCounters)
	}
	// A day later all are empty and are pruned.
	l.clock += contract.MaxAttemptWindow.Milliseconds()
	for range 60 {
		l.apply()
	}
	if st := l.m.Stats(); st.AttemptCounters != 0 {
		t.Fatalf("%d dry counters are kept", st.AttemptCounters)
	}
}

func TestAttemptWait_PredictsThrottle(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	foresee := func(clock, want int64) {
		t.Helper()
		var wait time.Duration
		if err := l.m.CheckLoginThrottle(try("192.0.2.1", 7).GetTakeAttempt(), clock); err != nil {
			wait = err.RetryAfter
		}
		if wait.Milliseconds() != want {
			t.Fatalf("foresees %v, want %d ms", wait, want)
		}
	}
	for range 3 {
		foresee(0, 0)
		l.must(try("192.0.2.1", 7))
	}
	foresee(0, 2000)
	foresee(start+500, 1500)
	foresee(start+2000, 0)
	unlimited := try("192.0.2.1", 7).GetTakeAttempt()
	unlimited.PerUser, unlimited.PerAddress = nil, nil
	if err := l.m.CheckLoginThrottle(unlimited, 0); err != nil {
		t.Fatalf("without limits: %v", err)
	}
}

func TestThrottle_ValidatesAttempts(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	limit := func(attempts uint32, window int64) *fsmpb.TakeAttempt {
		return &fsmpb.TakeAttempt{PerUser: &fsmpb.AttemptLimit{Attempts: attempts, WindowMs: window}}
	}
	for name, c := range map[string]*fsmpb.Command{
		"no attempts":         takeAttempt(limit(0, 1000)),
		"too many":            takeAttempt(limit(contract.MaxAttempts+1, contract.MaxAttemptWindow.Milliseconds())),
		"no window":           takeAttempt(limit(1, 0)),
		"window too short":    takeAttempt(limit(10, 9)),
		"window too long":     takeAttempt(limit(1, contract.MaxAttemptWindow.Milliseconds()+1)),
		"long hash":           takeAttempt(&fsmpb.TakeAttempt{UserHash: 1 << 16}),
		"half an address":     takeAttempt(&fsmpb.TakeAttempt{Address: []byte{1, 2}}),
		"nothing back":        giveBack(nil),
		"back from later":     giveBack(&fsmpb.Attempt{UserRun: 1, UserShareMs: 1}),
		"back too much":       giveBack(&fsmpb.Attempt{UserShareMs: contract.MaxAttemptWindow.Milliseconds() + 1}),
		"back less than none": giveBack(&fsmpb.Attempt{UserShareMs: -1}),
	} {
		if r := l.do(c); codeOf(r) != codeInvalid {
			t.Errorf("%s: got %v", name, r)
		}
	}
	l.must(takeAttempt(limit(contract.MaxAttempts, contract.MaxAttemptWindow.Milliseconds())))
	l.clock += 1000
	l.must(takeAttempt(limit(10, 10)))
}

func relayed(service uint32, c *fsmpb.Command) *fsmpb.Command {
	c.GetTakeAttempt().ServiceHash = service
	return c
}

// Otherwise each further service would allow as many guesses again from all new networks.
func TestThrottle_ServicesShareAccountAndKnownNetworks(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	tryVia := func(service uint32, address string) *fsmpb.Command {
		c := relayed(service, try(address, 7))
		c.GetTakeAttempt().PerAccount = &fsmpb.AttemptLimit{Attempts: 2, WindowMs: 2000}
		return c
	}
	correct := &fsmpb.RefundAttempt{Attempt: l.must(tryVia(1, "192.0.2.1")).GetAttempt(), Correct: true}
	l.must(&fsmpb.Command{Kind: &fsmpb.Command_RefundAttempt{RefundAttempt: correct}})
	l.must(tryVia(1, "198.51.100.1"))
	l.must(tryVia(2, "198.51.100.1"))
	for service := range uint32(4) {
		l.wantThrottled(tryVia(service, "203.0.113.1"), "user", 1000)
		l.must(tryVia(service, "192.0.2.1"))
	}
}

func TestThrottle_UnlockCoversServices(t *testing.T) {
	t.Parallel()
	address := netip.MustParseAddr("192.0.2.1").As16()
	for _, reset := range []*fsmpb.ResetAttempts{{User: "ann", UserHash: 7}, {Address: address[:]}} {
		l := newLog(t, fsm.Options{})
		for range 3 {
			l.must(relayed(1, try("192.0.2.1", 7)))
		}
		l.wantThrottled(relayed(1, try("192.0.2.1", 7)), "user", 2000)
		reset.Caller = system()
		l.must(&fsmpb.Command{Kind: &fsmpb.Command_ResetAttempts{ResetAttempts: reset}})
		l.must(relayed(1, try("192.0.2.1", 7)))
	}
}

func TestThrottle_Unlock(t *testing.T) {
	t.Parallel()
	unlock := func(c *fsmpb.ResetAttempts) *fsmpb.Command {
		c.Caller = system()
		return &fsmpb.Command{Kind: &fsmpb.Command_ResetAttempts{ResetAttempts: c}}
	}
	at := func(address string) []byte {
		a := netip.MustParseAddr(address).As16()
		return a[:]
	}
	lockedOut := func(t *testing.T) *log {
		l := newLog(t, fsm.Options{})
		l.must(putUser(account("ann", "old")))
		for _, address := range []string{"192.0.2.1", "192.0.2.1", "192.0.2.1", "192.0.3.1", "192.0.3.1", "192.0.3.1"} {
			l.must(try(address, 7))
			l.must(try(address, 8))
		}
		return l
	}
	for name, c := range map[string]struct {
		command *fsmpb.Command
		count   uint64
		free    []*fsmpb.Command
		locked  []*fsmpb.Command
	}{
		"by a new password": {
			update(&fsmpb.PutUser{Name: "ann", PasswordHash: ptr("new"), ResetAttempts: ptr(uint32(7))}), 0,
			[]*fsmpb.Command{try("192.0.2.1", 7), try("192.0.3.1", 7)}, []*fsmpb.Command{try("192.0.2.1", 8), try("192.0.3.1",
				8)},
		},
		"of a user": {
			unlock(&fsmpb.ResetAttempts{User: "ann", UserHash: 7}), 4, // two networks in two subnets
			[]*fsmpb.Command{try("192.0.2.1", 7), try("192.0.3.1", 7)}, []*fsmpb.Command{try("192.0.2.1", 8), try("192.0.3.1",
				8)},
		},
		"of an address": {
			// two users and the total, for both the network and its subnet
			unlock(&fsmpb.ResetAttempts{Address: at("192.0.2.1")}), 6,
			[]*fsmpb.Command{try("192.0.2.1", 7), try("192.0.2.1", 8)}, []*fsmpb.Command{try("192.0.3.1", 7), try("192.0.3.1",
				8)},
		},
		"unknown user": {
			unlock(&fsmpb.ResetAttempts{User: "bob", UserHash: 9}), 0, nil, []*fsmpb.Command{try("192.0.2.1", 7)},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := lockedOut(t)
			if got := l.must(c.command).GetCount(); got != c.count {
				t.Errorf("%d counters were forgotten, want %d", got, c.count)
			}
			for _, free := range c.free {
				l.must(free)
			}
			for _, locked := range c.locked {
				l.wantCode(locked, codeThrottled)
			}
		})
	}
	l := lockedOut(t)
	for _, wrong := range []*fsmpb.ResetAttempts{{}, {User: "ann", Address: at("::1")}, {User: "ann", UserHash: 1 << 16},
		{UserHash: 7, Address: at("::1")}} {
		l.wantCode(unlock(wrong), codeInvalid)
	}
	none := unlock(&fsmpb.ResetAttempts{User: "ann", UserHash: 7})
	none.GetResetAttempts().Caller = callerKey(77, fsmpb.Role_ROLE_ADMIN)
	l.wantCode(none, codeUnauthenticated)
}

func (l *log) wantKnown(address string, want bool) {
	l.t.Helper()
	if _, got := l.m.LastUserOfNetwork(netip.MustParseAddr(address)); got != want {
		l.t.Errorf("the network of %s is known: %v, want %v", address, got, want)
	}
}

// Only a password login makes a network known, and it stays so long after the session has ended.
func TestKnownNetwork_RequiresPasswordLogin(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putUser(account("ann", "hash")))
	version := l.must(putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Caller: system()})).
		GetVersion()
	byPassword := func(n int, attempt *fsmpb.Attempt) *fsmpb.CreateSession {
		c := trustedLogin(n, "ann")
		c.Trusted, c.Caller, c.UserVersion, c.Attempt = false, nil, version, attempt
		return c
	}
	l.must(try("2001:db8::1", 7)) // wrong, so it is not refunded
	l.must(giveBack(l.must(try("2001:db8::1", 7)).GetAttempt()))
	l.wantKnown("2001:db8::1", false)
	l.must(create(byPassword(1, l.must(try("2001:db8::1", 7)).GetAttempt())))
	l.wantKnown("2001:db8::2", true)
	l.wantKnown("2001:db8:0:1::1", false) // another customer of the provider, perhaps

	right := giveBack(l.must(try("192.0.2.1", 7)).GetAttempt())
	right.GetRefundAttempt().Correct = true
	l.must(right)
	l.wantKnown("192.0.2.1", true)
	l.wantKnown("192.0.2.2", false)

	byService := trustedLogin(2, "bob")
	address := netip.MustParseAddr("198.51.100.1").As16()
	byService.Address = address[:]
	l.must(create(byService))
	l.wantKnown("198.51.100.1", false)
	uncounted := byPassword(3, nil) // at a node whose throttle has no limits
	uncounted.Address = address[:]
	l.must(create(uncounted))
	l.wantKnown("198.51.100.1", true)

	l.clock += contract.KnownNetworkLifetime.Milliseconds() / 2
	l.must(create(byPassword(4, l.must(try("192.0.2.1", 7)).GetAttempt())))
	l.clock += contract.KnownNetworkLifetime.Milliseconds() / 2
	l.apply()
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{HashSeed: 5})
	l.wantKnown("2001:db8::1", false)
	l.wantKnown("192.0.2.1", true)
	if st := l.m.Stats(); st.KnownNetworks != 2 {
		t.Errorf("%d networks are remembered, alone and with a user, want 2", st.KnownNetworks)
	}
}

func TestKnownNetwork_RemembersItsLastUser(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	logIn := func(address string, userHash uint32) {
		right := giveBack(l.must(try(address, userHash)).GetAttempt())
		right.GetRefundAttempt().Correct = true
		l.must(right)
	}
	logIn("192.0.2.1", 7)
	logIn("198.51.100.1", 7)
	logIn("203.0.113.1", 7)
	logIn("203.0.113.1", 0)
	l.must(try("198.51.100.1", 8)) // a wrong password
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	first, _ := l.m.LastUserOfNetwork(netip.MustParseAddr("192.0.2.1"))
	same, _ := l.m.LastUserOfNetwork(netip.MustParseAddr("198.51.100.1"))
	other, _ := l.m.LastUserOfNetwork(netip.MustParseAddr("203.0.113.1"))
	if first != same || other == first || first == 0 || other == 0 {
		t.Errorf("got the users %d, %d and %d; want the first two equal, and none 0", first, same, other)
	}
}

func TestKnownNetworks_OneUserCannotEvictOthers(t *testing.T) {
	t.Parallel()
	const ann, mallory, networks = 7, 8, 2000
	l := newLog(t, fsm.Options{})
	report := reportMemory(1<<30, "")
	report.GetReportMemory().StoreBytes = 8 << 20 // room for 1,489 records
	l.must(report)
	succeed := func(address string, user uint32) {
		refund := &fsmpb.RefundAttempt{Attempt: l.must(try(address, user)).GetAttempt(), Correct: true}
		l.must(&fsmpb.Command{Kind: &fsmpb.Command_RefundAttempt{RefundAttempt: refund}})
	}
	networkOf := func(n int) string { return fmt.Sprintf("2001:db8:%x::1", n) }
	succeed("192.0.2.1", ann)
	for n := range networks {
		succeed(networkOf(n), mallory)
	}
	l.reinstall()
	l.wantKnown("192.0.2.1", true)
	l.wantKnown(networkOf(contract.MaxNewNetworksPerUser-1), true)
	l.wantKnown(networkOf(contract.MaxNewNetworksPerUser), false)

	l.clock += contract.KnownNetworkLifetime.Milliseconds() / contract.MaxNewNetworksPerUser
	succeed(networkOf(networks), mallory)
	l.wantKnown(networkOf(networks), true)
}
