package sessions

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

func TestLocalAttributes_UserGetsOnlyItsShare(t *testing.T) {
	t.Parallel()
	const limit, sessionBytes = 32 << 20, 8 << 10
	l, sessions := newLocalAttributes(limit, 2*sessionBytes), 0
	patch := session.AttributePatch{"a": []byte(strings.Repeat("1", sessionBytes-2*localOverheadBytes-len("a")))}
	fill := func(user string) (bytes int) {
		for ; ; bytes += sessionBytes {
			sessions++
			id := session.ID{byte(sessions), byte(sessions >> 8)}
			if l.patch(id, newLocalOwner(user, "desk", false), patch) != nil {
				return bytes
			}
		}
	}
	for _, c := range []struct {
		user string
		want int
	}{{"mallory", 1 << 20}, {"", 31 << 20 / 4 * 3}, {"ada", 1 << 20}} {
		if got := fill(c.user); got != c.want {
			t.Errorf("user %q stored %d bytes, want %d", c.user, got, c.want)
		}
	}
	l.drop(session.ID{1})
	if got := fill("mallory"); got != sessionBytes {
		t.Errorf("after one of its sessions ended, the user stored %d more bytes, want %d", got, sessionBytes)
	}
}

func TestLocalAttributes_ServiceLeavesOtherSharesOfItsUser(t *testing.T) {
	t.Parallel()
	l := newLocalAttributes(32<<20, 16<<10)
	patch := session.AttributePatch{"a": []byte(strings.Repeat("1", 8<<10))}
	var err error
	for n := 0; n < 200 && err == nil; n++ {
		err = l.patch(session.ID{byte(n)}, newLocalOwner("ada", "desk", true), patch)
	}
	if session.CodeOf(err) != session.CodeOverloaded {
		t.Fatalf("got %v, want the service to fill its share for the user", err)
	}
	for n, owner := range []localOwner{newLocalOwner("ada", "shop", true), newLocalOwner("ada", "desk", false)} {
		if err := l.patch(session.ID{byte(n), 1}, owner, patch); err != nil {
			t.Errorf("%+v: %v", owner, err)
		}
	}
}

// Not parallel: it measures the heap.
func TestLocalAttributes_DefragmentReleasesSparseSpans(t *testing.T) {
	const count, perSpan, valueBytes = 16_000, 8, 1000 // Go's spans of 8 KiB hold eight values of this size
	l := newLocalAttributes(32<<20, 16<<10)
	idOf := func(n int) session.ID { return session.ID{byte(n), byte(n >> 8)} }
	valueOf := func(n int) []byte { return fmt.Appendf(make([]byte, 0, valueBytes), "1%0*d", valueBytes-1, n) }
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would scatter the values
	for n := range count {
		if err := l.patch(idOf(n), localOwner{}, session.AttributePatch{"a": valueOf(n)}); err != nil {
			t.Fatal(err)
		}
	}
	for n := range count {
		if n%perSpan != 0 {
			l.drop(idOf(n))
		}
	}
	sparse := testutil.UsedSpanBytes()
	l.defragment()
	if got, want := sparse-testutil.UsedSpanBytes(), int64(count*valueBytes/2); got < want {
		t.Errorf("released %d bytes, want at least %d", got, want)
	}
	for n := 0; n < count; n += perSpan {
		if got := l.get(idOf(n))["a"]; !bytes.Equal(got, valueOf(n)) {
			t.Fatalf("session %d has the value %s", n, got)
		}
	}
}

// Not parallel: it measures the heap.
func TestLocalAttributes_KeepNoMemoryOfDeletedOnes(t *testing.T) {
	const sessions = 5000
	l, owner := newLocalAttributes(32<<20, 16<<10), newLocalOwner("", "netx", true)
	added, deleted := session.AttributePatch{}, session.AttributePatch{}
	for n := range session.MaxAttributes {
		added[fmt.Sprint(n)], deleted[fmt.Sprint(n+1)] = json.RawMessage("1"), json.RawMessage("null")
	}
	before := testutil.LiveHeapBytes()
	for n := range sessions {
		id := session.ID{byte(n), byte(n >> 8)}
		if err := errors.Join(l.patch(id, owner, added), l.patch(id, owner, deleted)); err != nil {
			t.Fatal(err)
		}
	}
	heap := testutil.LiveHeapBytes() - before
	if count, charged := l.usage(); count != sessions || heap > int64(charged) {
		t.Errorf("%d sessions take %d bytes, and are charged %d", count, heap, charged)
	}
}
