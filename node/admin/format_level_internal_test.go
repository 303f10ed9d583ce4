package admin

import (
	"testing"

	"github.com/hydrastore/hydrastore/session"
)

func TestCommonFormatLevel_IsTheLowestAnnounced(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		announced []uint32
		want      uint32
	}{{nil, 0}, {[]uint32{2}, 2}, {[]uint32{3, 2, 3}, 2}, {[]uint32{0, 2}, 0}, {[]uint32{2, 0, 2}, 0}} {
		var members []session.Member
		for _, level := range c.announced {
			members = append(members, session.Member{FormatLevel: level})
		}
		if got := commonFormatLevel(members); got != c.want {
			t.Errorf("%v: got %d, want %d", c.announced, got, c.want)
		}
	}
}
