package lazyconn_test

import (
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/net/nettest"

	"github.com/hydrastore/hydrastore/api/internal/lazyconn"
)

// This runs the conformance tests of golang.org/x/net, which race reads, writes, deadlines and Close.
func TestConn_Conformance(t *testing.T) {
	t.Parallel()
	nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
		c1, c2, err = pair()
		if err != nil {
			return nil, nil, nil, err
		}
		return c1, c2, func() { c1.Close(); c2.Close() }, nil
	})
}

// pair returns both ends of a TCP connection; the first is a *Conn.
func pair() (ours, theirs net.Conn, err error) {
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	l := lazyconn.WrapListener(raw)
	defer l.Close()
	if theirs, err = net.Dial("tcp", l.Addr().String()); err != nil {
		return nil, nil, err
	}
	ours, err = l.Accept()
	return ours, theirs, err
}

func mustPair(t *testing.T) (ours, theirs net.Conn) {
	t.Helper()
	ours, theirs, err := pair()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ours.Close(); theirs.Close() })
	return ours, theirs
}

// One-byte reads are delayed, but return every byte and EOF.
func TestConn_OneByteReadsLoseNothing(t *testing.T) {
	t.Parallel()
	ours, theirs := mustPair(t)
	if _, err := theirs.Write([]byte("ab")); err != nil {
		t.Fatal(err)
	}
	theirs.Close()
	var one [1]byte
	for _, want := range "ab" {
		if n, err := ours.Read(one[:]); n != 1 || err != nil || rune(one[0]) != want {
			t.Fatalf("got %d bytes, %q, %v; want %q", n, one, err, want)
		}
	}
	if n, err := ours.Read(one[:]); n != 0 || err != io.EOF {
		t.Errorf("got %d bytes, %v; want the end", n, err)
	}
}

// The deadline may be set before or during the read.
func TestConn_DeadlineEndsDelayedRead(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"one byte": 1, "more bytes": 100} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ours, _ := mustPair(t)
			for _, later := range []bool{false, true} {
				ended := make(chan error, 1)
				if later {
					ours.SetReadDeadline(time.Time{})
				} else {
					ours.SetReadDeadline(time.Now().Add(time.Millisecond))
				}
				go func() {
					_, err := ours.Read(make([]byte, size))
					ended <- err
				}()
				if later {
					ours.SetReadDeadline(time.Now().Add(time.Hour))
					ours.SetReadDeadline(time.Unix(1, 0))
				}
				if err := <-ended; err == nil || !err.(net.Error).Timeout() {
					t.Errorf("set later: %v: got %v, want a time-out", later, err)
				}
			}
		})
	}
}

// A cleared or extended deadline does not end a call, although the underlying connection still has it.
func TestConn_IgnoresOutdatedDeadlines(t *testing.T) {
	t.Parallel()
	ours, theirs := mustPair(t)
	for _, next := range []time.Time{{}, time.Now().Add(time.Hour)} {
		for range 20 {
			const soon = 5 * time.Millisecond
			ours.SetDeadline(time.Now().Add(soon))
			ended := make(chan error, 1)
			go func() {
				_, err := io.ReadFull(ours, make([]byte, 10))
				ended <- err
			}()
			ours.SetDeadline(next)
			time.Sleep(soon)
			if _, err := theirs.Write(make([]byte, 10)); err != nil {
				t.Fatal(err)
			}
			if err := <-ended; err != nil && !err.(net.Error).Timeout() { // it may have fired before it was extended
				t.Fatal(err)
			} else if err != nil {
				if _, err := io.ReadFull(ours, make([]byte, 10)); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := ours.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
		}
	}
}
