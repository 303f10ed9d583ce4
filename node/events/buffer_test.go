package events_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/events"
	"github.com/hydrastore/hydrastore/session"
)

const start = int64(1_700_000_000_000)

// receivedEvent is an event as a reader gets it.
type receivedEvent struct {
	offset events.Offset
	user   string
}

// entry returns events that encode their own offsets. Every third is not for subscribers.
func entry(r *rand.Rand, index uint64) (all []fsm.Event, want []receivedEvent) {
	for position := range r.IntN(5) {
		e := fsm.Event{Kind: fsm.EventLogin, User: fmt.Sprint(index, "-", position)}
		e.UserAgent = strings.Repeat("x", r.IntN(300))
		if position%3 == 2 {
			e.Kind = fsm.EventLoginFailed
		} else {
			want = append(want, receivedEvent{events.Offset{Index: index, Position: uint32(position)}, e.User})
		}
		all = append(all, e)
	}
	return all, want
}

// readAll reads all available events. It returns false if some were lost.
func readAll(r *events.Reader) (got []receivedEvent, ok bool) {
	for {
		found := r.Next()
		if found.Lost {
			return got, false
		}
		if found.More != nil {
			return got, true
		}
		for i, e := range found.Events {
			got = append(got, receivedEvent{found.Offsets[i], e.User})
		}
	}
}

// A reader gets exactly the events after any offset that is still buffered. Other offsets are rejected.
func TestAfter_ReturnsLaterEvents(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		r := rand.New(rand.NewPCG(seed, 1))
		b := events.New(events.MinBytes)
		var all []receivedEvent
		const entries = 900
		for index := uint64(1); index <= entries; index++ {
			list, want := entry(r, index)
			b.AppendEntry(index, start+int64(index), list)
			all = append(all, want...)
		}
		held, since := b.Usage()
		if held > events.MinBytes || since == 0 || since > entries-100 {
			t.Errorf("seed %d: %d bytes are held, of entries since %d", seed, held, since)
		}
		rejected := 0
		for i := range all {
			reader, kept := b.ReaderAfter(all[i].offset)
			if !kept {
				rejected++
				if all[i].offset.Index > since {
					t.Fatalf("seed %d: %v is rejected, although everything since %d is kept", seed, all[i].offset, since)
				}
				continue
			}
			if got, ok := readAll(reader); !ok || !reflect.DeepEqual(got, append([]receivedEvent(nil), all[i+1:]...)) {
				t.Fatalf("seed %d: behind %v: got %d events, want %d", seed, all[i].offset, len(got), len(all)-i-1)
			}
		}
		if rejected == 0 {
			t.Errorf("seed %d: nothing was dropped", seed)
		}
		if _, kept := b.ReaderAfter(events.Offset{Index: entries + 1}); kept {
			t.Errorf("seed %d: a place that is not reached is taken", seed)
		}
	}
}

// A reader gets each concurrently added event once.
func TestReader_SeesConcurrentAppends(t *testing.T) {
	t.Parallel()
	b := events.New(1 << 20)
	const entries = 2000
	var want []receivedEvent
	lists := make([][]fsm.Event, entries)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range lists {
		list, more := entry(r, uint64(i+1))
		lists[i], want = list, append(want, more...)
	}
	var readers sync.WaitGroup
	for range 4 {
		reader, _ := b.ReaderAtEnd()
		readers.Go(func() {
			var got []receivedEvent
			for len(got) < len(want) {
				found := reader.Next()
				if found.Lost {
					t.Error("events were lost")
					return
				}
				for i, e := range found.Events {
					got = append(got, receivedEvent{found.Offsets[i], e.User})
				}
				if found.More != nil && len(got) < len(want) {
					<-found.More
				}
			}
			if !reflect.DeepEqual(got, want) {
				t.Error("a reader got something else than was added")
			}
		})
	}
	for i, list := range lists {
		b.AppendEntry(uint64(i+1), start, list)
	}
	readers.Wait()
}

// Each of the node's streams holds one batch while its client does not read.
func TestReader_BatchesAreSmall(t *testing.T) {
	t.Parallel()
	const count, agentBytes, maxBytes = 200, 500, 5 << 10
	b := events.New(16 << 20)
	reader, _ := b.ReaderAtEnd()
	for index := range uint64(count) {
		b.AppendEntry(index+1, start, []fsm.Event{{Kind: fsm.EventLogin, UserAgent: strings.Repeat("x", agentBytes)}})
	}
	for read := 0; read < count; {
		n := len(reader.Next().Events)
		if n == 0 || n*agentBytes > maxBytes {
			t.Fatalf("got a batch of %d events after %d", n, read)
		}
		read += n
	}
}

// A reader is told when it is overtaken by newer events or by a restart.
func TestReader_ReportsLostEvents(t *testing.T) {
	t.Parallel()
	b := events.New(events.MinBytes)
	slow, _ := b.ReaderAtEnd()
	agent := strings.Repeat("x", 500)
	for index := range uint64(1000) {
		b.AppendEntry(index+1, start, []fsm.Event{{Kind: fsm.EventLogin, UserAgent: agent}})
	}
	if found := slow.Next(); !found.Lost {
		t.Errorf("got %d events, and many were dropped before", len(found.Events))
	}
	reader, last := b.ReaderAtEnd()
	b.Reset(last + 5)
	if found := reader.Next(); !found.Lost {
		t.Error("a reader goes on over a restart")
	}
	if _, kept := b.ReaderAfter(events.Offset{Index: last, Position: events.EndOfEntry}); kept {
		t.Error("a place before the restart is taken")
	}
	if _, kept := b.ReaderAfter(events.Offset{Index: last + 5, Position: events.EndOfEntry}); !kept {
		t.Error("the offset of the restart is rejected")
	}
}

// Every field that subscribers receive survives the buffer.
func TestBuffer_RoundTrip(t *testing.T) {
	t.Parallel()
	b := events.New(0)
	reader, _ := b.ReaderAtEnd()
	id := session.ID{1, 2, 3}
	b.AppendEntry(7, start, []fsm.Event{
		{
			Kind: fsm.EventLogin, User: "shop/42", Session: id, Number: 300, Policy: "default", Application: "shop",
			Address: netip.MustParseAddr("192.0.2.1"), UserAgent: "a browser", Method: "trusted", Permanent: true,
		},
		{Kind: fsm.EventSessionEnded, User: "ada", Session: id, Cause: fsm.CauseEvicted},
		{Kind: fsm.EventUserSessionsRevoked, User: "ada", Session: id},
		{
			Kind: fsm.EventUserChanged, User: "ada2", UserBefore: &session.User{Name: "ada"},
			UserAfter: &session.User{Name: "ada2", Disabled: true},
		},
	})
	at := time.UnixMilli(start).UTC()
	want := []session.Event{
		{
			Kind: session.EventLogin, Time: at, User: "shop/42", Session: id, Number: 300, Policy: "default",
			Application: "shop", ClientAddress: netip.MustParseAddr("192.0.2.1"), UserAgent: "a browser", Method: "trusted",
			Permanent: true,
		},
		{Kind: session.EventSessionEnded, Time: at, User: "ada", Session: id, Cause: "evicted"},
		{Kind: session.EventUserSessionsRevoked, Time: at, User: "ada", Except: id},
		{Kind: session.EventUserChanged, Time: at, User: "ada2", FormerUser: "ada", Disabled: true},
	}
	if got := reader.Next().Events; !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%+v\nwant\n%+v", got, want)
	}
}

func TestParseID(t *testing.T) {
	t.Parallel()
	for _, p := range []events.Offset{{0, 0}, {7, 3}, {7, events.EndOfEntry}, {1 << 63, 1}} {
		history, got, err := events.ParseEventID(p.EventID("1a2b-1"))
		if err != nil || got != p || history != "1a2b-1" {
			t.Errorf("%v: got %q %v, %v", p, history, got, err)
		}
	}
	for _, id := range []session.EventID{"", "x", "x:", ":1", "x:-1", "x:1:", "x:1:y", "x:1:2:3", "x:1:99999999999"} {
		if _, _, err := events.ParseEventID(id); err == nil {
			t.Errorf("%q is taken", id)
		}
	}
}
