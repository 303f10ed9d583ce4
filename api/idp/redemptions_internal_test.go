package idp

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// A user who was the last to log in at an office floods from elsewhere.
func TestRedemptionQueue_NetworksOfOneUserTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := newRedemptionQueue()
		office := netip.MustParseAddr("10.2.0.1")
		q.countLogin(office, "eve")
		redeem := func(client netip.Addr) {
			release, err := q.acquire(t.Context(), client)
			if err != nil {
				t.Error(err)
				return
			}
			time.Sleep(time.Second)
			release()
		}
		for i := range byte(200) {
			home := netip.AddrFrom4([4]byte{10, 1, i % 100, i})
			q.countLogin(home, "eve")
			go redeem(home)
		}
		synctest.Wait()
		began := time.Now()
		redeem(office)
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("the login at the office took %v, want one turn of the flood and its own", took)
		}
		time.Sleep(time.Minute)
	})
}
