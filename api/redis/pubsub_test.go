package redis_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestPubSub_ReachesAllServers(t *testing.T) {
	t.Parallel()
	h := start(t)
	a, b, publisher := h.open(), h.peer().open(), h.open()
	a.play(`["subscribe" "news" :1]`, "SUBSCRIBE news")
	b.play(`>["subscribe" "news" :1]`, "HELLO 3", "SUBSCRIBE news")
	b.play(`>["psubscribe" "n*" :2]`, "PSUBSCRIBE n*")
	h.otherApplication().open().play(":0", "PUBLISH news foreign")
	publisher.play(`[:3 ["news"] ["news" :2 "x" :0] :1]`,
		"MULTI", "PUBLISH news 1", "PUBSUB CHANNELS", "PUBSUB NUMSUB news x", "PUBSUB NUMPAT", "EXEC")
	a.expect(`["message" "news" "1"]`)
	b.expect(`>["message" "news" "1"]`, `>["pmessage" "n*" "news" "1"]`)
	a.play(`["pong" ""]`, "PING")
	a.play("-ERR Can't execute 'get'…", "GET k")
	b.play("null3", "GET k")
	a.play(`["unsubscribe" "news" :0]`, "UNSUBSCRIBE")
	publisher.play(":2", "EVAL return(redis.call('publish','news','2')) 0")
	b.expect(`>["message" "news" "2"]`)
	a.play("+PONG", "PING")
	b.Close()
	publisher.await(":0", "PUBLISH news 3")
}

func TestSubscribe_IsOrderedWithMessagesOnALaggingNode(t *testing.T) {
	t.Parallel()
	h := start(t)
	follower := h.peer()
	follower.lagging.Store(true)
	w, publisher := follower.open(), h.open()
	w.play(`["subscribe" "other" :1]`, "SUBSCRIBE other")
	publisher.play(":0", "PUBLISH news before")
	w.play(`["subscribe" "news" :2]`, "SUBSCRIBE news")
	publisher.play(":1", "PUBLISH news after")
	w.play(`["message" "news" "after"]`, "UNSUBSCRIBE news")
	w.expect(`["unsubscribe" "news" :1]`)
}

func TestPublish_CountsOnlyReceivers(t *testing.T) {
	t.Parallel()
	h := start(t)
	var clients sync.WaitGroup
	for i := range 8 {
		w, publisher, channel := h.open(), h.open(), fmt.Sprint("c", i)
		clients.Go(func() {
			for range 20 {
				w.send(encode("SUBSCRIBE", channel))
				n := 0
				for publisher.do("PUBLISH", channel, fmt.Sprint(n)) == ":0" {
					n++
				}
				w.expect(`["subscribe"…`)
				last := ""
				for got := w.line("UNSUBSCRIBE"); strings.HasPrefix(got, `["message"`); got = w.receive() {
					last = got
				}
				if want := fmt.Sprintf(`["message" %q "%d"]`, channel, n); last != want {
					t.Errorf("got %s, want %s", last, want)
				}
			}
		})
	}
	clients.Wait()
}

func TestSubscriber_IsClosedInsteadOfMissingMessages(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*fixture){
		"gap":       func(h *fixture) { h.inject(contract.KeyspaceEvent{Kind: contract.KeyspaceGap}) },
		"revoked":   (*fixture).deleteApplication,
		"no quorum": func(h *fixture) { h.fail(contract.ErrNoQuorum()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := start(t, func(c *redis.Config) {
				if name == "no quorum" { // the only fault that takes a whole lease to show
					c.SubscriptionLease = 3 * time.Second
				}
			})
			w := h.open()
			w.play(`["subscribe" "news" :1]`, "SUBSCRIBE news")
			fault(h)
			w.expect(closed)
		})
	}
}

func TestSubscriptionCounts_ExpireAndRecover(t *testing.T) {
	t.Parallel()
	h := start(t)
	peer, w := h.peer(), h.open()
	peer.open().play(`["subscribe" "news" :1]`, "SUBSCRIBE news")
	peer.fail(contract.ErrNoQuorum())
	h.advance(14 * time.Second)
	w.play(`["news" :1]`, "PUBSUB NUMSUB news")
	h.advance(2 * time.Second)
	w.play(`["news" :0]`, "PUBSUB NUMSUB news")
	peer.fail(nil)
	w.await(`["news" :1]`, "PUBSUB NUMSUB news")
}

func TestSubscriptionCounts_AreNotRebuiltAfterEachFailure(t *testing.T) {
	t.Parallel()
	const channels, dropped = 500, 10
	h := start(t)
	w := h.open()
	for i := range channels {
		w.play(`["subscribe" …`, fmt.Sprint("SUBSCRIBE ", i))
	}
	h.fail(contract.ErrNoQuorum())
	before := h.commands.Load()
	for i := range dropped {
		w.play(`["unsubscribe" …`, fmt.Sprint("UNSUBSCRIBE ", i))
	}
	if got := h.commands.Load() - before; got >= channels {
		t.Errorf("%d failed updates built %d commands", dropped, got)
	}
	h.fail(nil)
	w.play(`["unsubscribe" …`, "UNSUBSCRIBE 10")
	h.open().play(`["0" :0 "9" :0 "10" :0 "11" :1]`, "PUBSUB NUMSUB 0 9 10 11")
}

func TestSubscribe_OverQuotaChangesNothing(t *testing.T) {
	t.Parallel()
	h := startWith(t, session.Application{MaxMemoryBytes: 1 << 20})
	w, command := h.open(), "SUBSCRIBE"
	w.play(`["subscribe" "news" :1]`, "SUBSCRIBE news")
	for i := range 200 {
		command += fmt.Sprintf(" %010000d", i)
	}
	w.play("-OOM …", command)
	w.play(`["subscribe" "sport" :2]`, "SUBSCRIBE sport")
	h.open().play(`["news" "sport"]`, "PUBSUB CHANNELS")
}

func TestNotifications_FollowTheSetting(t *testing.T) {
	t.Parallel()
	h := start(t)
	w, subscriber := h.open(), h.peer().open()
	w.play("+OK", "CONFIG SET notify-keyspace-events Egx")
	subscriber.play(`["notify-keyspace-events" "gxE"]`, "CONFIG GET notify-*")
	subscriber.play(`["Notify-Keyspace-Events" "gxE"]`, "CONFIG GET Notify-Keyspace-Events")
	subscriber.play(`["notify-keyspace-events" "gxE"]`, "CONFIG GET ?OTIFY* Notify-Keyspace-Events")
	subscriber.play(`[]`, "CONFIG GET notify-\u212aeyspace-events")
	subscriber.play(`["psubscribe" "*" :1]`, "PSUBSCRIBE *")
	w.play("+OK", "SET k v PX 100")
	h.advance(101 * time.Millisecond)
	subscriber.expect(`["pmessage" "*" "__keyevent@0__:expire" "k"]`, `["pmessage" "*" "__keyevent@0__:expired" "k"]`)
}

// No command pays for matching a notification, so the subscriber does.
func TestPatternSubscriber_IsClosedIfMatchingIsTooExpensive(t *testing.T) {
	t.Parallel()
	h := start(t)
	w, subscriber, bystander := h.open(), h.open(), h.open()
	subscriber.play("-TOOLARGE a pattern…", "PSUBSCRIBE "+strings.Repeat("a", 1025))
	subscriber.play(`["psubscribe"…`, "PSUBSCRIBE *"+strings.Repeat("a", 1000)+"b")
	bystander.play(`["subscribe" "news" :1]`, "SUBSCRIBE news")
	w.play("+OK", "CONFIG SET notify-keyspace-events K$")
	w.play("+OK", "SET "+strings.Repeat("a", 60_000)+" v")
	subscriber.expect(closed)
	w.do("PUBLISH", "news", "1")
	bystander.expect(`["message" "news" "1"]`)
}
