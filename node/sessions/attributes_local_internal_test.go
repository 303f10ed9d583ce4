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
