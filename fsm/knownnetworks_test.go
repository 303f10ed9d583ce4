package fsm_test

import (
	"net/netip"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func (l *log) wantKnown(address string, want bool) {
	l.t.Helper()
	if got := l.m.KnownNetwork(netip.MustParseAddr(address)); got != want {
		l.t.Errorf("the network of %s is known: %v, want %v", address, got, want)
	}
}

// A network is known by a log-in with a password, long after the session that it made, and by nothing else.
func TestANetworkIsKnownByALogIn(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putUser(account("ann", "hash")))
	version := l.must(putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Caller: system()})).
		GetVersion()
	byPassword := func(n int, attempt *fsmpb.Attempt) *fsmpb.CreateSession {
		c := vouched(n, "ann")
		c.Trusted, c.Caller, c.UserVersion, c.Attempt = false, nil, version, attempt
		return c
	}
	l.must(try("2001:db8::1", 7)) // wrong, so it is not given back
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

	byService := vouched(2, "bob")
	address := netip.MustParseAddr("198.51.100.1").As16()
	byService.Address = address[:]
	l.must(create(byService))
	l.wantKnown("198.51.100.1", false)
	uncounted := byPassword(3, nil) // at a node whose throttle has no limits
	uncounted.Address = address[:]
	l.must(create(uncounted))
	l.wantKnown("198.51.100.1", true)

	l.clock += session.KnownNetworkLifetime.Milliseconds() / 2
	l.must(create(byPassword(4, l.must(try("192.0.2.1", 7)).GetAttempt())))
	l.clock += session.KnownNetworkLifetime.Milliseconds() / 2
	l.apply()
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{HashSeed: 5})
	l.wantKnown("2001:db8::1", false)
	l.wantKnown("192.0.2.1", true)
	if st := l.m.Stats(); st.KnownNetworks != 2 {
		t.Errorf("%d networks are remembered, alone and with a user, want 2", st.KnownNetworks)
	}
}
