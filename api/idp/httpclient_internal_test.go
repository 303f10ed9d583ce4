package idp

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestBoundedTransport_LimitsResponseHeaders(t *testing.T) {
	t.Parallel()
	transport := newBoundedTransport(Config{})
	t.Cleanup(transport.CloseIdleConnections)
	for bytes, wantErr := range map[int]bool{60 << 10: false, 70 << 10: true} {
		provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Padding", strings.Repeat("x", bytes))
		}))
		t.Cleanup(provider.Close)
		err := transport.fetch(httptest.NewRequest(http.MethodGet, provider.URL, nil)).err
		if (err != nil) != wantErr {
			t.Errorf("a header of %d bytes: got %v, want an error: %v", bytes, err, wantErr)
		}
	}
}
