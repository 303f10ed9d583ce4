package fairqueue_test

import (
	"os"
	"runtime"
	"testing"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// The test is not parallel, because it sets GOMAXPROCS. A second processor would be idle, and poll the network.
func TestPause_ServesInputThatHasArrived(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	in, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	defer out.Close()
	const messages = 100
	served := 0
	for range messages {
		received := make(chan error, 1)
		go func() {
			_, err := in.Read(make([]byte, 1))
			received <- err
		}()
		runtime.Gosched() // the reader blocks
		if _, err := out.WriteString("x"); err != nil {
			t.Fatal(err)
		}
		fairqueue.Pause()
		runtime.Gosched() // one poll has woken both goroutines, in any order
		served += len(received)
		if err := <-received; err != nil {
			t.Fatal(err)
		}
	}
	if served < messages/2 { // the scheduler reorders a few
		t.Errorf("%d of %d messages were read during a pause, want most", served, messages)
	}
}

func BenchmarkPause(b *testing.B) {
	for b.Loop() {
		fairqueue.Pause()
	}
}
