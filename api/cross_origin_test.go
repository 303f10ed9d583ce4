package api_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/compat/livejournal"
	"github.com/hydrastore/hydrastore/api/compat/netx"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/node/nodetest"
)

func TestCompatibleProtocols_RejectCrossOriginPosts(t *testing.T) {
	t.Parallel()
	service, config := nodetest.New(t, nodetest.Options{}), api.DefaultConfig()
	config.Logger = slog.New(slog.DiscardHandler)
	config.Protocols = []protocol.Protocol{
		faircom.New(faircom.DefaultConfig(), service), netx.New(netx.DefaultPath, service),
		livejournal.New(livejournal.DefaultConfig(), service),
	}
	server, err := api.New(config, service)
	if err != nil {
		t.Fatal(err)
	}
	const form = "application/x-www-form-urlencoded"
	for name, c := range map[string]struct {
		site, origin, contentType string
		isRejected                bool
	}{
		"a program":                {contentType: form},
		"a page of this origin":    {site: "same-origin", origin: "https://example.com", contentType: form},
		"an approved preflight":    {site: "cross-site", origin: "https://app.example", contentType: "application/json"},
		"a form of another site":   {site: "cross-site", contentType: form, isRejected: true},
		"text of a sibling domain": {site: "same-site", contentType: "Text/Plain; a=json", isRejected: true},
		"no content type":          {site: "cross-site", isRejected: true},
		"over plain HTTP":          {origin: "http://other.example", contentType: form, isRejected: true},
	} {
		for _, p := range config.Protocols {
			for _, route := range p.Routes {
				r := httptest.NewRequest(http.MethodPost, route.Path, strings.NewReader("{}"))
				r.Header = http.Header{"Sec-Fetch-Site": {c.site}, "Origin": {c.origin}, "Content-Type": {c.contentType}}
				w := httptest.NewRecorder()
				server.Handler(false).ServeHTTP(w, r)
				if got := strings.Contains(w.Body.String(), "another origin"); got != c.isRejected {
					t.Errorf("%s at %s: got %q, want a rejection: %t", name, route.Path, w.Body, c.isRejected)
				}
			}
		}
	}
}
