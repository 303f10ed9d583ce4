package server_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/server"
)

// systemd is notified when the node is ready and when it starts to stop.
func TestRun_NotifiesServiceManager(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	reported, ended := make(chan string, 10), make(chan error, 1)
	go func() {
		ended <- server.Run(ctx, server.Options{
			Config: settings(t), Logger: slog.New(slog.DiscardHandler), Notify: func(state string) { reported <- state },
		})
	}()
	if got := <-reported; got != "READY=1" {
		t.Errorf("first notification: %q", got)
	}
	stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if got := <-reported; got != "STOPPING=1" || len(reported) != 0 {
		t.Errorf("last notification: %q, and %d more", got, len(reported))
	}
}
