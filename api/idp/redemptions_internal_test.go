package idp

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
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

// The flood has few requests in each subnet at a time, and none of its logins fails at the provider.
func TestRedemptionQueue_FloodFromNewNetworksSparesNewOffice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := newRedemptionQueue()
		redeem := func(client netip.Addr, subject string) error {
			ctx, cancel := context.WithTimeout(t.Context(), DefaultTimeout)
			defer cancel()
			release, err := q.acquire(ctx, client)
			if err != nil {
				return err
			}
			defer release()
			time.Sleep(2 * time.Second)
			q.countLogin(client, subject)
			return nil
		}
		flooding, stop := context.WithCancel(t.Context())
		var flood sync.WaitGroup
		for subnet := range byte(60) {
			flood.Go(func() {
				for host := byte(0); flooding.Err() == nil; host++ {
					_ = redeem(netip.AddrFrom4([4]byte{10, subnet, 0, host}), "eve")
					time.Sleep(100 * time.Millisecond)
				}
			})
		}
		time.Sleep(20 * time.Second)
		for host := range byte(20) {
			began := time.Now()
			err := redeem(netip.AddrFrom4([4]byte{192, 0, 2, host}), fmt.Sprint("user ", host))
			if took := time.Since(began); err != nil || took != 2*time.Second {
				t.Errorf("login %d at the office took %v: %v", host, took, err)
			}
		}
		stop()
		flood.Wait()
	})
}
