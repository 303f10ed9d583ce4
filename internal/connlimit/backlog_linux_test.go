package connlimit_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/socket"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestBacklog_SkipsOnlyLateConnectionsWhoseClientHasLeft(t *testing.T) {
	t.Parallel()
	client, server := socketPair(t)

	// rejected lets one socket stand for connections that wait behind a pause.
	rejected := func(pause time.Duration) (count uint64) {
		synctest.Test(t, func(*testing.T) {
			lim := connlimit.New(connlimit.Limits{Total: 1000, Yield: func() { time.Sleep(pause) }})
			backlog := lim.NewBacklog(connlimit.BacklogConfig{Size: 1, Timeout: time.Second}, func(*connlimit.Conn) {})
			for range 10 {
				backlog.Push(server)
			}
			time.Sleep(time.Minute)
			backlog.Close()
			count = lim.Stats().Rejected
		})
		return count
	}
	if got := rejected(2 * time.Second); got != 0 {
		t.Errorf("rejected %d connections of a client that waits, want none", got)
	}
	_ = client.Close()
	testutil.Eventually(t, "the close arrives", func() error {
		if !socket.HasPeerClosed(server) {
			return errors.New("the connection is open")
		}
		return nil
	})
	if got := rejected(time.Second / 2); got != 0 {
		t.Errorf("rejected %d connections after a short wait, want none: they may hold writes", got)
	}
	if got := rejected(2 * time.Second); got == 0 {
		t.Error("served all connections after a long wait, although their client has left")
	}
}
