package idp

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// newPaddedProvider returns a provider whose discovery document has that much padding, and its clock in seconds.
func newPaddedProvider(t *testing.T, paddingBytes int) (*provider, *atomic.Int64) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"issuer":"http://%s","padding":%q}`, r.Host, strings.Repeat("x", paddingBytes))
	}))
	t.Cleanup(server.Close)
	var seconds atomic.Int64
	now := func() time.Time { return time.Unix(seconds.Load(), 0) }
	p := newProvider(t.Context(), server.URL, &Config{Timeout: time.Minute, Now: now})
	t.Cleanup(p.transport.CloseIdleConnections)
	return p, &seconds
}

func TestDiscover_DecodesEachFetchOnce(t *testing.T) {
	t.Parallel()
	p, seconds := newPaddedProvider(t, 0)
	discover := func() *providerMetadata {
		metadata, err := p.discover(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return metadata
	}
	first := discover()
	if discover() != first {
		t.Error("the same fetch was decoded again")
	}
	seconds.Add(2)
	if discover() == first {
		t.Error("a new fetch was not decoded")
	}
}

func TestDiscover_LimitsSizeOfDocument(t *testing.T) {
	t.Parallel()
	for bytes, wantErr := range map[int]bool{120 << 10: false, 130 << 10: true} {
		p, _ := newPaddedProvider(t, bytes)
		if _, err := p.discover(t.Context()); (err != nil) != wantErr {
			t.Errorf("a document of %d bytes: got %v, want an error: %v", bytes, err, wantErr)
		}
	}
}
