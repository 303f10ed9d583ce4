package api_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/backchannel"
	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/compat/livejournal"
	"github.com/hydrastore/hydrastore/api/compat/netx"
	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// doAfterDisconnect sends a request whose client has already left. As a replicated log does, the service fails the
// calls whose context is done.
func (h *fixture) doAfterDisconnect(r request) *http.Response {
	h.t.Helper()
	return h.doAfterDisconnectOf(h.t.Context(), r)
}

func (h *fixture) doAfterDisconnectOf(conn context.Context, r request) *http.Response {
	h.t.Helper()
	h.service.SetHook(func(ctx context.Context, _ string, _ contract.Call) error {
		if ctx.Err() != nil {
			return contract.ErrNoQuorum()
		}
		return nil
	})
	ctx, cancel := context.WithCancel(conn)
	cancel()
	return h.send(r.build().WithContext(ctx), false)
}

func TestDisconnect_CancelsNoRevocation(t *testing.T) {
	t.Parallel()
	for _, r := range []request{
		{method: "DELETE", target: "/v1/session"},
		{method: "DELETE", target: "/v1/sessions?user=ada"},
		{method: "DELETE", target: "/v1/sessions/ID"},
		{method: "DELETE", target: "/v1/users/ada/sessions"},
		{method: "DELETE", target: "/v1/users/ada"},
		{method: "PATCH", target: "/v1/users/ada", body: `{"disabled":true}`},
	} {
		t.Run(r.method+r.target, func(t *testing.T) {
			t.Parallel()
			h := newFixture(t)
			check := request{method: "GET", target: "/v1/session", key: h.user}
			id := read[map[string]any](t, h.do(check), http.StatusOK)["id"].(string)
			r.target = strings.Replace(r.target, "ID", id, 1)
			r.key = h.admin
			if r.target == check.target {
				r.key = h.user
			}
			h.doAfterDisconnect(r)
			wantProblem(t, h.do(check), http.StatusUnauthorized, session.CodeUnauthenticated)
		})
	}
}

// resetConn is the connection of a client that has left.
type resetConn struct{ forwardingConn }

func (resetConn) Read([]byte) (int, error) { return 0, io.EOF }

func TestDisconnect_CancelsRevocationsOfFlood(t *testing.T) {
	t.Parallel()
	for abandoned, wantStatus := range map[int]int{100: http.StatusUnauthorized, 300: http.StatusOK} {
		synctest.Test(t, func(t *testing.T) {
			h := newFixture(t)
			conn := connlimit.New(connlimit.Limits{Total: 1}).Add(resetConn{})
			for range abandoned {
				conn.BeginRequest()
				_, _ = conn.Read(make([]byte, 1))
			}
			logout := request{method: "DELETE", target: "/v1/session", key: h.user}
			h.doAfterDisconnectOf(httpx.WithLimitedConn(t.Context(), conn), logout)
			if got := h.do(request{method: "GET", target: "/v1/session", key: h.user}).StatusCode; got != wantStatus {
				t.Errorf("after %d abandoned requests: the check got %d, want %d", abandoned, got, wantStatus)
			}
		})
	}
}

func TestDisconnect_CancelsNoLogoutOfProtocol(t *testing.T) {
	t.Parallel()
	service := newFixture(t).service
	protocols := []protocol.Protocol{
		must(pages.New(pages.Config{Prefix: pages.DefaultPrefix}, service))(t), must(console.New(service))(t),
		backchannel.New(must(idp.New(t.Context(), idp.Config{}))(t), service),
		faircom.New(faircom.DefaultConfig(), service), netx.New(netx.DefaultPath, service),
		livejournal.New(livejournal.DefaultConfig(), service),
	}
	for _, p := range protocols {
		for i := range p.Routes {
			p.Routes[i].Serve = func(ctx context.Context, _ *protocol.Request) (protocol.Response, error) {
				return protocol.Response{Status: http.StatusAccepted}, ctx.Err()
			}
		}
	}
	handler := newFixture(t, func(c *api.Config) { c.Protocols = protocols }).server.Handler(false)
	left, cancel := context.WithCancel(t.Context())
	cancel()
	for path, want := range map[string]bool{
		pages.DefaultPrefix + "logout": true, pages.DefaultPrefix + "devices": true,
		console.Path + "/logout": true, console.Path + "/end": true, backchannel.Path: true,
		faircom.DefaultPath: true, netx.DefaultPath: true, livejournal.FlatPath: true, livejournal.XMLRPCPath: true,
		pages.DefaultPrefix + "login": false, console.Path + "/login": false,
	} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequestWithContext(left, http.MethodPost, path, strings.NewReader("a=b")))
		if got := w.Code == http.StatusAccepted; got != want || w.Code == http.StatusNotFound {
			t.Errorf("POST %s continues: got %t (status %d), want %t", path, got, w.Code, want)
		}
	}
}

func TestDisconnect_CancelsLoginOfProtocol(t *testing.T) {
	t.Parallel()
	service := newFixture(t).service
	var causes []error
	service.SetHook(func(ctx context.Context, _ string, _ contract.Call) error {
		causes = append(causes, ctx.Err())
		return contract.ErrNoQuorum()
	})
	handler := newFixture(t, func(c *api.Config) {
		c.Protocols = []protocol.Protocol{
			faircom.New(faircom.DefaultConfig(), service), netx.New(netx.DefaultPath, service),
			livejournal.New(livejournal.DefaultConfig(), service),
		}
	}).server.Handler(false)
	left, cancel := context.WithCancel(t.Context())
	cancel()
	for path, body := range map[string]string{
		faircom.DefaultPath:  `{"api":"admin","action":"createSession","params":{"username":"ada","password":"p"}}`,
		netx.DefaultPath:     `{"jsonrpc":"2.0","id":"1","method":"authenticate","params":["ada","p"]}`,
		livejournal.FlatPath: "mode=sessiongenerate&user=ada&password=p",
	} {
		causes = nil
		login := request{method: http.MethodPost, target: path, body: body}
		handler.ServeHTTP(httptest.NewRecorder(), login.build().WithContext(left))
		if len(causes) != 1 || causes[0] == nil {
			t.Errorf("%s: the contexts of the calls had the errors %v, want one canceled login", path, causes)
		}
	}
}

func TestDisconnect_CancelsOtherRequestsAndNamesTheCause(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	response := h.doAfterDisconnect(request{method: "GET", target: "/v1/session", key: h.user})
	p := wantProblem(t, response, http.StatusServiceUnavailable, session.CodeUnavailable)
	if !strings.Contains(p.Detail, "half-closed") {
		t.Errorf("got %q, want the cause", p.Detail)
	}
}
