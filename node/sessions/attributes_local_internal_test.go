package sessions

import (
	"strings"
	"testing"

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
