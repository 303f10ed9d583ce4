package redis_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

// gets returns a function that pipelines n GETs and reads all replies without allocating.
func gets(t testing.TB, n int) func() {
	h := start(t)
	w := h.open()
	const name = "sess:oj7mRdGLkJbEYFCb1ksbBUz3hUQ7DjTo"
	value := strings.Repeat("x", 300)
	w.do("SET", name, value, "EX", "1800")
	commands := []byte(strings.Repeat(encode("GET", name), n))
	replies := make([]byte, n*len(fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)))
	return func() {
		if _, err := w.Write(commands); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(w.Conn, replies); err != nil || replies[0] != '$' {
			t.Fatalf("got %.100q, %v", replies, err)
		}
	}
}

// BenchmarkGet measures a GET from the socket to the reply, over an in-memory log.
func BenchmarkGet(b *testing.B) {
	for _, n := range []int{1, 16} {
		b.Run(fmt.Sprintf("pipeline=%d", n), func(b *testing.B) {
			get := gets(b, n)
			b.ReportAllocs()
			for b.Loop() {
				get()
			}
		})
	}
}
