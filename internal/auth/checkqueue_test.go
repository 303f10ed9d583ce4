package auth_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

func at(address string) netip.Addr { return netip.MustParseAddr(address) }

// order queues callers in sequence behind one that holds the only slot, and returns the order in which they got it. A
// starred address belongs to a known network. Among eviction candidates, the earliest is evicted.
func order(t *testing.T, waiting int, addresses ...string) (served []string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewCheckQueueWith(1, waiting, func(int) int { return 0 })
		first, err := queue.Acquire(t.Context(), auth.Caller{Address: at("198.18.0.1"), User: "first"})
		if err != nil {
			t.Fatal(err)
		}
		var mu sync.Mutex
		for i, a := range addresses {
			go func() {
				address, known := strings.CutSuffix(a, "*")
				done, err := queue.Acquire(t.Context(), auth.Caller{Address: at(address), User: fmt.Sprint(i), Known: known})
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					if session.CodeOf(err) != session.CodeOverloaded {
						t.Errorf("got %v, want overloaded", err)
					}
					served = append(served, fmt.Sprintf("rejected %d", i))
					return
				}
				served = append(served, fmt.Sprint(i))
				go done()
			}()
			synctest.Wait()
		}
		first()
		synctest.Wait()
		if n := queue.WaiterCount(); n != 0 {
			t.Errorf("%d still wait", n)
		}
	})
	return served
}

func TestCheckQueue_RoundRobin(t *testing.T) {
	t.Parallel()
	const flood, good, near = "192.0.2.1", "203.0.113.2", "192.0.2.9"
	for name, c := range map[string]struct {
		waiting   int
		addresses []string
		want      string
	}{
		"one network, in order":             {9, []string{flood, flood, flood}, "[0 1 2]"},
		"another one need not wait for all": {9, []string{flood, flood, flood, flood, good}, "[0 4 1 2 3]"},
		"a /64 of IPv6 is one": {9, []string{"2001:db8::1", "2001:db8::2", "2001:db8::3", "2001:db8:0:1::1"},
			"[0 3 1 2]"},
		"v4-mapped is v4": {9, []string{flood, flood, "::ffff:192.0.2.1", near}, "[0 3 1 2]"},
		"a /48 is one, before its /64s": {9, []string{"2001:db8::1", "2001:db8:0:1::1", "2001:db8:0:2::1",
			"2001:db8:1::1"}, "[0 3 1 2]"},
		"so is a /24": {9, []string{flood, near, "192.0.2.3", good}, "[0 3 1 2]"},
		"the known and others take turns": {9, []string{flood, good, "198.51.100.9", flood + "*", good + "*"},
			"[0 3 1 4 2]"},
		"the longest line makes way": {3, []string{flood, flood, flood, good}, "[rejected 0 1 3 2]"},
		"the largest subnet is evicted": {3, []string{good, "2001:db8::1", "2001:db8:0:1::1", "198.51.100.9"},
			"[rejected 1 0 2 3]"},
		"and so it does for its own":        {3, []string{flood, flood, flood, flood}, "[rejected 0 1 2 3]"},
		"a newcomer gets a place":           {2, []string{flood, good, "198.51.100.9"}, "[rejected 0 1 2]"},
		"the known keep half of the places": {2, []string{good + "*", flood, "198.51.100.9"}, "[rejected 1 0 2]"},
		"so do the others":                  {2, []string{flood, good + "*", "198.51.100.9*"}, "[rejected 1 0 2]"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := fmt.Sprint(order(t, c.waiting, c.addresses...)); got != c.want {
				t.Errorf("served %s, want %s", got, c.want)
			}
		})
	}
}

// A caller from a known network starts immediately, however many slow checks from unknown networks there are.
func TestCheckQueue_ReservesSlotsForKnownNetworks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(8, 100)
		var going atomic.Int64
		ctx, stop := context.WithCancel(t.Context())
		for i := range 300 {
			go func() {
				address := netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, byte(i >> 8), byte(i)}) // each from a different /48
				if done, err := queue.Acquire(ctx, auth.Caller{Address: address, User: fmt.Sprint(i)}); err == nil {
					going.Add(1)
					<-ctx.Done()
					done()
				}
			}()
		}
		synctest.Wait()
		if going.Load() != 6 {
			t.Errorf("%d checks of unknown networks go on, want 6 of 8", going.Load())
		}
		begin := time.Now()
		for i := range 2 {
			if _, err := queue.Acquire(t.Context(), auth.Caller{Address: at("192.0.2.1"), User: fmt.Sprint(i),
				Known: true}); err != nil {
				t.Errorf("a caller of a known network: %v", err)
			}
		}
		if waited := time.Since(begin); waited != 0 {
			t.Errorf("it waited %v", waited)
		}
		stop()
		synctest.Wait()
	})
}

// Hundreds of subnets flood the queue and retry as soon as they are rejected. A caller from a new subnet waits for only
// a few checks.
func TestCheckQueue_FloodDoesNotStarveNewSubnet(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const checkTime, subnets = 100 * time.Millisecond, 200
		queue := auth.NewPasswordCheckQueue(4, 64)
		ctx, stop := context.WithCancel(t.Context())
		for i := range subnets {
			go func() {
				for n := 0; ctx.Err() == nil; n++ {
					done, err := queue.Acquire(ctx, auth.Caller{Address: netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 1}),
						User: fmt.Sprint(n)})
					if err == nil {
						time.Sleep(checkTime)
						done()
					}
					time.Sleep(checkTime / 2)
				}
			}()
		}
		time.Sleep(subnets * checkTime) // long enough for a check of each
		for i := range 16 {
			begin := time.Now()
			done, err := queue.Acquire(t.Context(),
				auth.Caller{Address: netip.AddrFrom4([4]byte{192, 0, byte(i), 1}), User: "ann"})
			if err != nil {
				t.Errorf("subnet %d: %v", i, err)
				continue
			}
			if waited := time.Since(begin); waited > 5*checkTime {
				t.Errorf("subnet %d waited %v", i, waited)
			}
			time.Sleep(checkTime)
			done()
		}
		stop()
		synctest.Wait()
		time.Sleep(time.Second)
	})
}

// Known networks go first, but cannot starve the others.
func TestCheckQueue_ReservesSlotsForUnknownNetworks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const checkTime, checks = time.Second, 80
		queue := auth.NewPasswordCheckQueue(4, 1000)
		var served [2]atomic.Int64
		for i := range 400 {
			go func() {
				known := i%2 == 0
				address := netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 1})
				done, err := queue.Acquire(t.Context(), auth.Caller{Address: address, User: fmt.Sprint(i), Known: known})
				if err != nil {
					t.Error(err)
					return
				}
				time.Sleep(checkTime)
				served[i%2].Add(1)
				done()
			}()
		}
		synctest.Wait()
		time.Sleep(checks*checkTime/4 + checkTime/2)
		known, others := served[0].Load(), served[1].Load()
		if known+others != checks || others < checks/8 || known < checks*5/8 {
			t.Errorf(
				"%d of known networks and %d others were served, want 5 to 7 of 8 of %d from known ones",
				known,
				others,
				checks,
			)
		}
		time.Sleep(400 * checkTime)
	})
}

// A caller that arrives at a full queue has the same chance as those already waiting.
func TestCheckQueue_EvictsRandomWaiter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewCheckQueueWith(1, 8, rand.New(rand.NewPCG(1, 2)).IntN)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		if _, err := queue.Acquire(ctx, auth.Caller{User: "first"}); err != nil {
			t.Fatal(err)
		}
		const callers = 200
		var rejected [callers]atomic.Bool
		for i := range callers {
			go func() {
				_, err := queue.Acquire(ctx, auth.Caller{Address: netip.AddrFrom4([4]byte{10, byte(i), 0, 1}), User: "ann"})
				rejected[i].Store(session.CodeOf(err) == session.CodeOverloaded)
			}()
			synctest.Wait()
			if rejected[i].Load() {
				t.Fatalf("caller %d was rejected on arrival", i)
			}
		}
		if n := queue.WaiterCount(); n != 8 {
			t.Errorf("%d wait, want 8", n)
		}
		// If the oldest or the newest waiter were always evicted, the survivors would be the 8 newest, or 7 of the first 8.
		newest := 0
		for i := callers - 8; i < callers; i++ {
			if !rejected[i].Load() {
				newest++
			}
		}
		if newest == 8 || rejected[callers-1].Load() {
			t.Errorf("%d of the newest 8 wait: the oldest always gives way", newest)
		}
	})
}

func TestCheckQueue_CanceledWaiterTakesNoSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(1, 10)
		first, err := queue.Acquire(t.Context(), auth.Caller{Address: netip.Addr{}, User: "ann"})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if _, err := queue.Acquire(ctx, auth.Caller{Address: at("192.0.2.1"), User: "ann"}); err != context.Canceled {
			t.Fatalf("got %v", err)
		}
		first()
		first() // a second call has no effect
		second, err := queue.Acquire(t.Context(), auth.Caller{Address: at("192.0.2.1"), User: "bob"})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := queue.Acquire(ctx, auth.Caller{Address: at("192.0.2.1"), User: "ann"}); err == nil {
			t.Fatal("two have the only place")
		}
		second()
	})
}

// Under any arrivals and cancellations, the slot limit holds and no slot is lost.
func TestCheckQueue_ConservesSlots(t *testing.T) {
	t.Parallel()
	const places = 3
	queue := auth.NewPasswordCheckQueue(places, 20)
	slots := make(chan struct{}, places)
	var work sync.WaitGroup
	for i := range 40 {
		work.Go(func() {
			for j := range 200 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(j%5)*time.Microsecond*50)
				done, err := queue.Acquire(
					ctx,
					auth.Caller{Address: netip.AddrFrom4([4]byte{192, 0, 2, byte(i % 7)}), User: fmt.Sprint(i % 11)},
				)
				cancel()
				if err != nil {
					continue
				}
				select {
				case slots <- struct{}{}:
					<-slots
				default:
					t.Error("too many at once")
				}
				done()
			}
		})
	}
	work.Wait()
	for i := range places {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		if _, err := queue.Acquire(ctx, auth.Caller{Address: netip.Addr{}, User: fmt.Sprint(i)}); err != nil {
			t.Fatalf("a place is lost: %v", err)
		}
		cancel()
	}
}

// Many concurrent correct logins of one user run in sequence, so that they do not use up the throttle's allowance.
func TestCheckQueue_SerializesUserPerSubnet(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(4, 10)
		wait := func(address, user string) func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			done, err := queue.Acquire(ctx, auth.Caller{Address: at(address), User: user})
			if err != nil {
				return nil
			}
			return done
		}
		first := wait("2001:db8::1", "ann")
		if wait("2001:db8::2", "ann") != nil {
			t.Error("two checks of one user go on")
		}
		if wait("2001:db8::1", "bob") == nil || wait("192.0.2.1", "ann") == nil {
			t.Error("another user, or another network, waits")
		}
		next := make(chan func(), 1)
		go func() { next <- wait("2001:db8:0:1::2", "ann") }()
		synctest.Wait()
		first()
		if done := <-next; done == nil {
			t.Error("the next one was not let on")
		}
	})
}

// A user is busy for the duration of a check, and only in its subnet.
func TestCheckQueue_OneUserRunsTwoChecksFromKnownNetworks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(8, 64)
		running := make(chan func(), 8)
		for i := range 8 {
			go func() {
				c := auth.Caller{Address: netip.AddrFrom4([4]byte{10, byte(i), 0, 1}), User: "mal", Known: true}
				if done, err := queue.Acquire(t.Context(), c); err == nil {
					running <- done
				}
			}()
		}
		for _, wantWaiting := range []int{6, 5} {
			synctest.Wait()
			if len(running) != 2 || queue.WaiterCount() != wantWaiting {
				t.Fatalf("%d checks run and %d wait, want 2 and %d", len(running), queue.WaiterCount(), wantWaiting)
			}
			(<-running)()
		}
		for _, c := range []auth.Caller{{User: "ann", Known: true}, {User: "mal"}} {
			c.Address = at("192.0.2.1")
			if err := check(t.Context(), queue, c); err != nil {
				t.Errorf("%+v: %v", c, err)
			}
		}
	})
}

// The checks never finish, as on a saturated node. Four slots are those of a node with one processor.
func TestCheckQueue_OneNameFromManySubnetsLeavesSlotFree(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		knownSubnets int
		other        auth.Caller
	}{
		"another user on a new network":         {0, auth.Caller{User: "bob"}},
		"the same, once some subnets are known": {100, auth.Caller{User: "bob"}},
		"the named user on a known network":     {0, auth.Caller{User: "ann", Known: true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			queue := auth.NewPasswordCheckQueue(4, 256)
			for i := range 250 {
				address := netip.AddrFrom4([4]byte{10, 0, byte(i), 1})
				go queue.Acquire(t.Context(), auth.Caller{Address: address, User: "ann", Known: i < c.knownSubnets})
				synctest.Wait()
			}
			c.other.Address = at("10.0.255.1")
			if err := check(t.Context(), queue, c.other); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// More users arrive at once than slots are free, so some must wait beside the flood's backlog.
func TestCheckQueue_BacklogOfOneNameGetsNoOtherUserRejected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(4, 256)
		var logins sync.WaitGroup
		for i := range 250 {
			logins.Go(func() {
				_ = check(t.Context(), queue, auth.Caller{Address: netip.AddrFrom4([4]byte{10, 0, byte(i), 1}), User: "mal"})
			})
		}
		time.Sleep(time.Second)
		for i := range 6 {
			logins.Go(func() {
				c := auth.Caller{Address: netip.AddrFrom4([4]byte{10, 0, byte(250 + i), 1}), User: fmt.Sprint(i)}
				if err := check(t.Context(), queue, c); err != nil {
					t.Errorf("user %d: %v", i, err)
				}
			})
		}
		logins.Wait()
	})
}

func TestCheckQueue_Busy(t *testing.T) {
	t.Parallel()
	queue := auth.NewPasswordCheckQueue(2, 2)
	here, near, away := at("2001:db8::1"), at("2001:db8:0:1::1"), at("2001:db8:1::1")
	done, err := queue.Acquire(t.Context(), auth.Caller{Address: here, User: "ada"})
	if err != nil {
		t.Fatal(err)
	}
	isRunning := func(address netip.Addr, user string) bool {
		return queue.HasRunningCheck(auth.Caller{Address: address, User: user})
	}
	if !isRunning(near, "ada") || isRunning(away, "ada") || isRunning(here, "bob") {
		t.Error("another's check goes on, or not this one")
	}
	done()
	done()
	if isRunning(here, "ada") {
		t.Error("the check goes on after its end")
	}
}

// flood keeps one check pending from each of 200 allocations, and returns after the given time.
func flood(ctx context.Context, queue *auth.PasswordCheckQueue, caller func(n int) auth.Caller, d time.Duration) {
	for i := range 200 {
		go func() {
			c := caller(i)
			c.Address = netip.AddrFrom4([4]byte{10, byte(i), 0, 1})
			for ctx.Err() == nil {
				_ = check(ctx, queue, c)
				time.Sleep(100 * time.Millisecond)
			}
		}()
	}
	time.Sleep(d)
}

// check takes 50 ms, and has a timeout of 5 s. Users whose name begins with "guess" have a wrong password.
func check(ctx context.Context, queue *auth.PasswordCheckQueue, c auth.Caller) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	done, err := queue.Acquire(ctx, c)
	if err == nil {
		time.Sleep(50 * time.Millisecond)
		if strings.HasPrefix(c.User, "guess") {
			queue.CountFailure(c)
		} else {
			queue.CountSuccess(c)
		}
		done()
	}
	return err
}

func TestCheckQueue_FloodsFromManySubnetsSpareOthers(t *testing.T) {
	t.Parallel()
	for name, known := range map[string]bool{"one user at known networks": true, "unknown networks": false} {
		synctest.Test(t, func(t *testing.T) {
			queue := auth.NewPasswordCheckQueue(1, 64)
			ctx, stop := context.WithCancel(t.Context())
			flood(ctx, queue, func(int) auth.Caller { return auth.Caller{User: "mal", Known: known} }, 7*time.Second)
			for i := range 20 {
				other := auth.Caller{Address: netip.AddrFrom4([4]byte{192, 0, byte(i), 1}), User: "ann", Known: known}
				if err := check(t.Context(), queue, other); err != nil {
					t.Errorf("%s: login %d of another user: %v", name, i, err)
				}
			}
			stop()
			time.Sleep(time.Second)
		})
	}
}

// The flood names another user from each subnet, which an account holder may have made known. A user mistypes twice.
func TestCheckQueue_GuessesFromManySubnetsSpareRepeatedAttempts(t *testing.T) {
	t.Parallel()
	for _, known := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			queue := auth.NewPasswordCheckQueue(1, 256)
			ctx, stop := context.WithCancel(t.Context())
			flood(ctx, queue, func(n int) auth.Caller { return auth.Caller{User: fmt.Sprint("guess", n), Known: known} },
				time.Minute)
			for i := range 10 {
				for _, user := range []string{"guess of ann", "guess of ann", "ann"} {
					c := auth.Caller{Address: netip.AddrFrom4([4]byte{192, 0, byte(i), 1}), User: user, Known: known}
					if err := check(t.Context(), queue, c); err != nil {
						t.Errorf("known %v, subnet %d, %s: %v", known, i, user, err)
					}
				}
			}
			stop()
			time.Sleep(time.Second)
		})
	}
}

// No subnet of the flood has failed yet, so its tier is that of the other users.
func TestCheckQueue_NetworksThatOneUserMadeKnownSpareOthersFromTheStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(1, 256)
		ctx, stop := context.WithCancel(t.Context())
		flood(ctx, queue, func(n int) auth.Caller {
			return auth.Caller{User: fmt.Sprint("guess", n), Known: true, LastUser: 1}
		}, time.Millisecond)
		for i := range 200 {
			ann := auth.Caller{Address: at("192.0.2.1"), User: "ann", Known: true, LastUser: 2}
			if err := check(t.Context(), queue, ann); err != nil {
				t.Errorf("login %d: %v", i, err)
			}
		}
		stop()
		time.Sleep(time.Second)
	})
}

// The flood repeats many names, and that of its victim, whose check thus counts as a repetition, too.
func TestCheckQueue_RepeatedNamesFromOneUsersNetworksSpareThatNameElsewhere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(1, 1024)
		ctx, stop := context.WithCancel(t.Context())
		for range 4 {
			flood(ctx, queue, func(n int) auth.Caller {
				return auth.Caller{User: fmt.Sprint("guess", n), Known: true, LastUser: 1}
			}, time.Millisecond)
		}
		victim := auth.Caller{Address: at("192.0.2.1"), User: "guess199", Known: true, LastUser: 2}
		for i := range 20 {
			if err := check(t.Context(), queue, victim); err != nil {
				t.Errorf("attempt %d: %v", i, err)
			}
		}
		stop()
		time.Sleep(time.Second)
	})
}

// The service names the addresses of its victims.
func TestCheckQueue_FloodOfServiceSparesOtherLoginsFromItsSubnets(t *testing.T) {
	t.Parallel()
	for _, service := range []string{"", "another service"} {
		synctest.Test(t, func(t *testing.T) {
			queue := auth.NewPasswordCheckQueue(1, 64)
			ctx, stop := context.WithCancel(t.Context())
			flood(ctx, queue, func(n int) auth.Caller {
				return auth.Caller{User: fmt.Sprint("guess", n), Service: "flooding", Known: true}
			}, time.Minute)
			for i := range 20 {
				c := auth.Caller{Address: netip.AddrFrom4([4]byte{10, byte(i), 0, 1}), User: "ann", Service: service, Known: true}
				if err := check(t.Context(), queue, c); err != nil {
					t.Errorf("login %d through %q: %v", i, service, err)
				}
			}
			stop()
			time.Sleep(time.Second)
		})
	}
}

func TestCheckQueue_FloodSparesOfficeWithManyTypos(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(1, 256)
		ctx, stop := context.WithCancel(t.Context())
		flood(ctx, queue, func(n int) auth.Caller { return auth.Caller{User: fmt.Sprint("guess", n), Known: true} },
			time.Minute)
		for i := range 20 {
			for _, user := range []string{"guess", fmt.Sprint("clerk", i)} {
				if err := check(t.Context(), queue, auth.Caller{Address: at("192.0.2.1"), User: user, Known: true}); err != nil {
					t.Errorf("login %d, %s: %v", i, user, err)
				}
			}
		}
		stop()
		time.Sleep(time.Second)
	})
}

// The account holder follows each guess with a login, which must not keep the flood in the first tiers.
func TestCheckQueue_OneAccountResetsFewSubnets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(1, 256)
		for i := range 200 {
			c := auth.Caller{Address: netip.AddrFrom4([4]byte{10, byte(i), 0, 1}), User: "mal", Known: true}
			queue.CountFailure(c)
			queue.CountSuccess(c)
		}
		ctx, stop := context.WithCancel(t.Context())
		flood(ctx, queue, func(n int) auth.Caller { return auth.Caller{User: fmt.Sprint("guess", n), Known: true} },
			time.Millisecond)
		if err := check(t.Context(), queue, auth.Caller{Address: at("192.0.2.1"), User: "ann", Known: true}); err != nil {
			t.Error(err)
		}
		stop()
		time.Sleep(time.Second)
	})
}

func TestCheckQueue_FloodSparesNewSubnetsOfItsAllocation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(1, 256)
		caller := func(subnet int) auth.Caller {
			return auth.Caller{Address: at(fmt.Sprintf("2001:db8:%x::1", subnet)), User: fmt.Sprint("guess", subnet)}
		}
		ctx, stop := context.WithCancel(t.Context())
		for i := range 600 {
			go func() {
				for ctx.Err() == nil {
					_ = check(ctx, queue, caller(i))
					time.Sleep(100 * time.Millisecond)
				}
			}()
		}
		time.Sleep(10 * time.Second)
		for i := range 20 {
			if err := check(t.Context(), queue, caller(1000+i)); err != nil {
				t.Errorf("subnet %d: %v", i, err)
			}
		}
		stop()
		time.Sleep(time.Second)
	})
}

func TestCheckQueue_FloodSparesManyNewSubnetsAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := auth.NewPasswordCheckQueue(1, 256)
		ctx, stop := context.WithCancel(t.Context())
		flood(ctx, queue, func(n int) auth.Caller { return auth.Caller{User: fmt.Sprint("guess", n)} }, 15*time.Second)
		var logins sync.WaitGroup
		for i := range 16 {
			logins.Go(func() {
				c := auth.Caller{Address: netip.AddrFrom4([4]byte{192, 0, byte(i), 1}), User: fmt.Sprint(i)}
				if err := check(t.Context(), queue, c); err != nil {
					t.Errorf("subnet %d: %v", i, err)
				}
			})
		}
		logins.Wait()
		stop()
		time.Sleep(time.Second)
	})
}

// Every attempt comes from another /48 of the allocations, which have far more than the queue remembers.
func TestCheckQueue_FloodOfFreshSubnetsSparesOtherAllocations(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		allocations, clients int
		headStart            time.Duration
	}{{1, 100, time.Second}, {100, 400, 15 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			queue := auth.NewPasswordCheckQueue(1, 256)
			ctx, stop := context.WithCancel(t.Context())
			var attempts atomic.Int64
			for range c.clients {
				go func() {
					for ctx.Err() == nil {
						n := int(attempts.Add(1))
						address := at(fmt.Sprintf("3fff:%x:%x::1", n%c.allocations, n/c.allocations%0x10000))
						_ = check(ctx, queue, auth.Caller{Address: address, User: fmt.Sprint("guess", n)})
						time.Sleep(100 * time.Millisecond)
					}
				}()
			}
			time.Sleep(c.headStart)
			for i := range 20 {
				for _, user := range []string{"guess of ann", "ann"} {
					other := auth.Caller{Address: at(fmt.Sprintf("2001:db8:%x::1", i)), User: user}
					if err := check(t.Context(), queue, other); err != nil {
						t.Errorf("subnet %d beside %d allocations, %s: %v", i, c.allocations, user, err)
					}
				}
			}
			stop()
			time.Sleep(time.Second)
		})
	}
}

func TestHasher_SlotRestsOnlyOnBusyNode(t *testing.T) {
	t.Parallel()
	const hashTime = 30 * time.Millisecond
	for pass, want := range map[time.Duration]time.Duration{0: 2 * hashTime, time.Millisecond: 3 * hashTime} {
		synctest.Test(t, func(t *testing.T) {
			cheap := auth.Argon2Params{MemoryKiB: 8, Iterations: 1, Parallelism: 1}
			h, err := auth.NewHasher(auth.HasherConfig{Params: cheap, Concurrent: 1})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait() // for the decoy's slot
			h.BeforeHash(func() { time.Sleep(hashTime) })
			h.SetYield(func() { time.Sleep(pass) })
			began := time.Now()
			for range 2 {
				if _, err := h.Hash(t.Context(), "password"); err != nil {
					t.Fatal(err)
				}
			}
			if got := time.Since(began); got != want {
				t.Errorf("with passes of %v, two hashes took %v of simulated time, want %v", pass, got, want)
			}
			time.Sleep(2 * hashTime) // for the second rest
		})
	}
}

func TestCheckQueue_FewChecksOfUnknownNetworksWaitForTheirHash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cheap := auth.Argon2Params{MemoryKiB: 8, Iterations: 1, Parallelism: 1}
		h, err := auth.NewHasher(auth.HasherConfig{Params: cheap, Concurrent: 2})
		if err != nil {
			t.Fatal(err)
		}
		queue, _ := auth.LoginThrottle{PerNode: 64}.NewPasswordCheckQueues(h, nil)
		for i := range 10 {
			go func() {
				c := auth.Caller{Address: netip.AddrFrom4([4]byte{10, byte(i), 0, 1}), User: fmt.Sprint(i)}
				_, _ = queue.Acquire(t.Context(), c)
			}()
		}
		synctest.Wait()
		if running := 10 - queue.WaiterCount(); running != 3 {
			t.Errorf("%d checks run for the one hash slot of unknown networks, want 3", running)
		}
	})
}

func TestHasher_UnknownNetworksLeaveOneSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cheap := auth.Argon2Params{MemoryKiB: 8, Iterations: 1, Parallelism: 1}
		h, err := auth.NewHasher(auth.HasherConfig{Params: cheap, Concurrent: 3})
		if err != nil {
			t.Fatal(err)
		}
		var running atomic.Int64
		finish := make(chan struct{})
		defer close(finish)
		h.BeforeHash(func() {
			running.Add(1)
			<-finish
		})
		for i, want := range []int64{1, 2, 2, 2, 3} {
			go h.Hash(auth.WithCaller(t.Context(), auth.Caller{Known: i == 4}), "password")
			synctest.Wait()
			if running.Load() != want {
				t.Errorf("after caller %d, %d hashes run, want %d", i, running.Load(), want)
			}
		}
	})
}

func TestCheckQueue_OverloadFromKnownNetworkWastesNoCheck(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const callers, checkTime = 600, 100 * time.Millisecond
		queue := auth.NewPasswordCheckQueue(1, callers)
		var inTime, late atomic.Int64
		var logins sync.WaitGroup
		for i := range callers {
			logins.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				done, err := queue.Acquire(ctx, auth.Caller{Address: at("192.0.2.1"), User: fmt.Sprint(i), Known: true})
				if err != nil {
					return
				}
				defer done()
				time.Sleep(checkTime)
				if ctx.Err() == nil {
					inTime.Add(1)
				} else {
					late.Add(1)
				}
			})
			time.Sleep(checkTime / 2)
		}
		logins.Wait()
		if inTime.Load() < callers/2 || late.Load() > 0 {
			t.Errorf("at twice the capacity, %d of %d checks ended in time and %d too late", inTime.Load(), callers, late.Load())
		}
	})
}
