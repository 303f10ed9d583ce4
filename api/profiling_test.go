package api_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api"
)

func TestProfiling_OperatorSocketOnly(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	path := socketPath(t)
	l, err := api.ListenOperatorSocket(path)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = h.server.ServeOperatorSocket(l) }() // until serve shuts the server down
	public := serve(t, h)
	get := func(network, address, target string) (status int, body string) {
		t.Helper()
		dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial(network, address) }
		request, _ := http.NewRequest(http.MethodGet, "http://node/debug/pprof/"+target, nil)
		request.Header.Set("Authorization", "Bearer "+h.admin.Reveal())
		response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return response.StatusCode, string(text)
	}
	const gzipMagic = "\x1f\x8b"
	for target, want := range map[string]struct {
		status int
		body   string
	}{
		"":                  {200, "goroutine"},
		"heap":              {200, gzipMagic},
		"profile?seconds=1": {200, gzipMagic},
		"goroutine?debug=1": {200, "goroutine profile:"},
		"goroutine?debug=2": {403, "use debug=1"},
		"cmdline":           {404, "Unknown profile"},
	} {
		if status, body := get("unix", path, target); status != want.status || !strings.Contains(body, want.body) {
			t.Errorf("%q on the socket: got %d %.80q, want %d %q", target, status, body, want.status, want.body)
		}
		if status, _ := get("tcp", public, target); status != 404 {
			t.Errorf("%q over TCP: got %d, want 404", target, status)
		}
	}
}
