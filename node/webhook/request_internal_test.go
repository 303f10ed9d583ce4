package webhook

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestHTTPClient_LimitsResponseHeaders(t *testing.T) {
	t.Parallel()
	for bytes, wantErr := range map[int]bool{60 << 10: false, 70 << 10: true} {
		receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Padding", strings.Repeat("x", bytes))
		}))
		t.Cleanup(receiver.Close)
		response, err := newHTTPClient(nil).Get(receiver.URL)
		if err == nil {
			response.Body.Close()
		}
		if (err != nil) != wantErr {
			t.Errorf("a header of %d bytes: got %v, want an error: %v", bytes, err, wantErr)
		}
	}
}
