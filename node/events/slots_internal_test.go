package events

import "testing"

func TestStreamSlots_LeaveRoomForOtherUsers(t *testing.T) {
	t.Parallel()
	slots := newStreamSlots(256)
	takeAll := func(user string) (n int) {
		for slots.take(user) {
			n++
		}
		return n
	}
	if got := [...]int{takeAll("shop"), takeAll("blog"), takeAll("wiki")}; got != [...]int{224, 16, 8} {
		t.Errorf("got %v streams, want 224, 16 and 8", got)
	}
	slots.release("wiki")
	if got := takeAll("wiki"); got != 1 {
		t.Errorf("got %d streams after closing one", got)
	}
}
