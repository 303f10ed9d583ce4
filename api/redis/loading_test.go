package redis_test

import "testing"

func TestLoading_ClosesConnectionsWithoutRunningTheirCommands(t *testing.T) {
	t.Parallel()
	h := start(t)
	subscriber := h.open()
	subscriber.play(`["subscribe" "news" :1]`, "SUBSCRIBE news")
	commands := map[*wire]string{
		h.open(): "SET k v", h.open(): "PING", subscriber: "PING", h.dial(): "AUTH " + h.secret.Reveal(),
	}
	finish := h.node.Log.BeginLoad(t)
	defer finish()
	for w, command := range commands {
		w.send(command + "\r\n")
	}
	for w := range commands {
		w.expect(closed)
	}
	finish()
	h.open().play(":0", "EXISTS k")
}
