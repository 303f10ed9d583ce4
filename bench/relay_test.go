package main

import (
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestLink_QueuesBytesAtItsBandwidth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const megabit = 125_000
		l := &link{mbps: 100}
		l.transmit(megabit)
		if got := time.Until(l.transmit(2 * megabit)); got != 30*time.Millisecond {
			t.Errorf("three megabits take %v, want 30ms", got)
		}
		time.Sleep(time.Second)
		if got := time.Until(l.transmit(megabit)); got != 10*time.Millisecond {
			t.Errorf("a megabit on the idle link takes %v, want 10ms", got)
		}
	})
}

func TestLink_HoldsDataForTheDelay(t *testing.T) {
	t.Parallel()
	const delay = 20 * time.Millisecond
	sender, from := net.Pipe()
	to, receiver := net.Pipe()
	go (&link{delay: delay}).relay(to, from)
	begin := time.Now()
	fmt.Fprint(sender, "one ")
	fmt.Fprint(sender, "two")
	sender.Close()
	got, err := io.ReadAll(receiver)
	if early := delay - time.Since(begin); err != nil || string(got) != "one two" || early > 0 {
		t.Errorf("got %q, %v, %v early", got, err, early)
	}
}
