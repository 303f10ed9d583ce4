//go:build !race

package api_test

import (
	"net/http"
	"testing"
)

// discardWriter discards a response. It reuses its header, which net/http would allocate anyway.
type discardWriter struct{ header http.Header }

func (d discardWriter) Header() http.Header         { return d.header }
func (d discardWriter) Write(b []byte) (int, error) { return len(b), nil }
func (d discardWriter) WriteHeader(int)             {}

// This test limits the API's allocations for the most frequent request, excluding net/http and the service. Every extra
// allocation makes every page view more expensive.
func TestCheck_Allocations(t *testing.T) {
	const limit = 23
	server, h := benchServer(t)
	request, err := http.NewRequest("GET", "/v1/session?consistency=local", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.RemoteAddr = "192.0.2.1:1234"
	request.Header.Set("Authorization", "Bearer "+h.user.Reveal())
	resp := discardWriter{http.Header{}}
	if got := testing.AllocsPerRun(1000, func() { server.Handler(false).ServeHTTP(resp, request) }); got > limit {
		t.Errorf("got %v allocations, want at most %d", got, limit)
	}
}
