package fairqueue_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

type queue = fairqueue.Queue[string, string]

// push adds requests of one cost to a flow such as "http/ann". Their value is the flow's name.
func push(q *queue, flow string, cost time.Duration, requests int) {
	for range requests {
		q.Push(strings.Split(flow, "/"), cost, flow)
	}
}

func serve(q *queue, requests int) (flows []string) {
	for range requests {
		item := q.Next()
		q.Serve(item)
		flows = append(flows, item.Value)
	}
	return flows
}

func count(flows []string) map[string]int {
	counts := map[string]int{}
	for _, flow := range flows {
		counts[flow]++
	}
	return counts
}

func TestQueue_SharesByCost(t *testing.T) {
	t.Parallel()
	var q queue
	push(&q, "heavy", 10*time.Millisecond, 100)
	push(&q, "light", time.Millisecond, 100)
	if got, want := fmt.Sprint(count(serve(&q, 55))), "map[heavy:5 light:50]"; got != want {
		t.Errorf("served %s, want %s", got, want)
	}
}

func TestQueue_GroupHasOneShare(t *testing.T) {
	t.Parallel()
	var q queue
	for _, flow := range []string{"http/ann", "http/bob", "http/cy", "shop/"} {
		push(&q, flow, time.Millisecond, 100)
	}
	if got, want := fmt.Sprint(count(serve(&q, 60))), "map[http/ann:10 http/bob:10 http/cy:10 shop/:30]"; got != want {
		t.Errorf("served %s, want %s", got, want)
	}
}

func TestQueue_NewFlowPassesBacklog(t *testing.T) {
	t.Parallel()
	var q queue
	push(&q, "flood", time.Millisecond, 1000)
	serve(&q, 10)
	push(&q, "new", time.Millisecond, 1)
	if got, want := fmt.Sprint(serve(&q, 2)), "[flood new]"; got != want {
		t.Errorf("served %s, want %s", got, want)
	}
}

// Cheap requests under ever new names do not keep an expensive one waiting for longer than its cost.
func TestQueue_NewFlowsDoNotStarveOthers(t *testing.T) {
	t.Parallel()
	var q queue
	push(&q, "expensive", 10*time.Millisecond, 1)
	for i := range 10 {
		push(&q, fmt.Sprint(i), time.Millisecond, 1)
		if serve(&q, 1)[0] == "expensive" {
			return
		}
	}
	t.Error("the expensive request was not served")
}

func TestQueue_AdmitsByWaitingTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var q queue
		admits := func(flow string) bool {
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			defer cancel()
			return q.Admits(ctx, strings.Split(flow, "/"), time.Millisecond)
		}
		serveAt100PerSecond := func(requests int) {
			for range requests {
				time.Sleep(10 * time.Millisecond)
				serve(&q, 1)
			}
		}
		push(&q, "http/ann", time.Millisecond, 200)
		if !admits("http/ann") {
			t.Error("a burst is rejected before any rate is known")
		}
		serveAt100PerSecond(90)
		if admits("http/ann") {
			t.Error("a wait of 1.1 s of 4 s is admitted")
		}
		if !admits("http/bob") || !admits("shop/") {
			t.Error("a flow without a backlog is rejected")
		}
		serveAt100PerSecond(20)
		if !admits("http/ann") {
			t.Error("a wait of 0.9 s of 4 s is rejected")
		}
		for i := range 110 {
			push(&q, fmt.Sprint("http/", i), time.Millisecond, 1)
		}
		if admits("http/bob") {
			t.Error("a wait of 1.1 s behind many flows is admitted")
		}
		q.ResetRate()
		if !admits("http/ann") {
			t.Error("a request is rejected by a discarded rate")
		}
	})
}

func TestQueue_VictimIsOfLargestFlow(t *testing.T) {
	t.Parallel()
	var q queue
	push(&q, "shop/", time.Millisecond, 5)
	push(&q, "http/ann", time.Millisecond, 3)
	push(&q, "http/bob", 2*time.Millisecond, 2)
	for _, c := range []struct {
		arrival string
		cost    time.Duration
		want    string
	}{
		{"blog/", time.Millisecond, "http/bob"},
		{"http/ann", 2 * time.Millisecond, "http/ann"},
		{"shop/", 3 * time.Millisecond, "shop/"},
	} {
		if got := q.Victim(strings.Split(c.arrival, "/"), c.cost, rand.IntN).Value; got != c.want {
			t.Errorf("for %s: evicts from %s, want %s", c.arrival, got, c.want)
		}
	}
}

// Under random arrivals and removals, every other item is served once, and those of one flow in order.
func TestQueue_ServesEachItemOnceInOrder(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	type request struct {
		flow   [2]int
		number int
	}
	var q fairqueue.Queue[int, request]
	var items []*fairqueue.Item[int, request]
	left, latest := map[int]bool{}, map[[2]int]int{}
	serveNext := func() {
		item := q.Next()
		q.Serve(item)
		r := item.Value
		if left[r.number] || r.number < latest[r.flow] {
			t.Fatalf("%v was served twice or out of order", r)
		}
		left[r.number], latest[r.flow] = true, r.number
	}
	for number := range 5000 {
		flow := [2]int{random.IntN(3), random.IntN(4)}
		items = append(items, q.Push(flow[:], time.Duration(random.IntN(100)), request{flow, number}))
		switch random.IntN(4) {
		case 0:
			i := max(0, number-random.IntN(20))
			if removed := q.Remove(items[i]); removed == left[i] {
				t.Fatalf("Remove returned %v for an item that had left: %v", removed, left[i])
			}
			left[i] = true
		case 1, 2:
			serveNext()
		}
	}
	for q.Len() > 0 {
		serveNext()
	}
	if len(left) != len(items) || q.Next() != nil {
		t.Errorf("%d of %d items left the queue", len(left), len(items))
	}
}

// A backlog builds up behind one request that waits two seconds, as for an election. Time is simulated.
func TestQueue_StallBeforeFirstServiceIsNoOverload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var q fairqueue.Queue[string, int]
		path := []string{"shop"}
		for i := range 30 {
			q.Push(path, time.Millisecond, i)
		}
		time.Sleep(2 * time.Second)
		q.Serve(q.Next())
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if !q.Admits(ctx, path, time.Millisecond) {
			t.Error("a request was rejected after the stall")
		}
		time.Sleep(time.Second)
		q.Serve(q.Next())
		if q.Admits(ctx, path, time.Millisecond) {
			t.Error("a request was admitted behind 28 others, at one per second")
		}
	})
}
