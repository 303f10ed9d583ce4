package api_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// Backups require an admin, and restores the operator.
func TestBackup_Permissions(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	file := map[string]string{"Content-Type": "application/octet-stream"}
	get := request{method: "GET", target: "/v1/cluster/backup"}
	post := request{method: "POST", target: "/v1/cluster/restore?sessions=keep", body: "a backup", headers: file}
	wantProblem(t, h.do(get), 401, session.CodeUnauthenticated)
	wantProblem(t, h.do(post), 401, session.CodeUnauthenticated)
	get.key, post.key = h.user, h.admin
	wantProblem(t, h.do(get), 403, session.CodeForbidden)
	wantProblem(t, h.do(post), 403, session.CodeForbidden)

	get.key = h.admin
	r := h.do(get)
	backup, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != 200 || r.Header.Get("Content-Type") != "application/octet-stream" {
		t.Errorf("backup: %d %q, %v", r.StatusCode, backup, err)
	}
	h.do(request{method: "DELETE", target: "/v1/session", key: h.user})
	post.key, post.operator, post.body = session.Key{}, true, string(backup)
	restored := read[struct{ Users, Sessions int }](t, h.do(post), 200)
	if restored.Users != 3 || restored.Sessions != 3 || !h.service.HasSession(h.user) {
		t.Errorf("restored: %+v; the key from before the backup opens its session: %v", restored,
			h.service.HasSession(h.user))
	}
}

func TestRestore_Rejections(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	file := map[string]string{"Content-Type": "application/octet-stream"}
	const route = "/v1/cluster/restore"
	wantProblem(
		t,
		h.do(request{method: "POST", target: route, body: "a backup", headers: file, operator: true}),
		400,
		session.CodeInvalid,
	)
	wantProblem(
		t,
		h.do(request{method: "POST", target: route + "?sessions=some", body: "a backup", headers: file, operator: true}),
		400,
		session.CodeInvalid,
	)
	wantProblem(
		t,
		h.do(request{method: "POST", target: route + "?sessions=keep", body: "{}", operator: true}),
		415,
		session.CodeInvalid,
	)
	corrupt := "corrupt" + strings.Repeat("x", 1<<20) // larger than any other body may be
	wantProblem(
		t,
		h.do(request{method: "POST", target: route + "?sessions=keep", body: corrupt, headers: file, operator: true}),
		400,
		session.CodeInvalid,
	)
}

// slowRestore takes longer than the read timeout.
type slowRestore struct {
	nodetest.Service
	takes time.Duration
}

func (s slowRestore) Restore(
	ctx context.Context,
	_ contract.Call,
	file io.Reader,
	_ session.RestoreOptions,
) (session.RestoreResult, error) {
	n, err := io.Copy(io.Discard, file)
	if err != nil {
		return session.RestoreResult{}, err
	}
	select {
	case <-time.After(s.takes):
		return session.RestoreResult{Users: int(n)}, nil
	case <-ctx.Done():
		return session.RestoreResult{}, ctx.Err()
	}
}

func (s slowRestore) RepairLog(ctx context.Context, c contract.Call, _ bool) (session.ResponseMeta, error) {
	_, err := s.Restore(ctx, c, http.NoBody, session.RestoreOptions{})
	return session.ResponseMeta{}, err
}

// serveSlowRestore returns an operator's client. All timeouts of the server, and that of an attempt, are timeout.
func serveSlowRestore(t *testing.T, timeout time.Duration) *client.Client {
	t.Helper()
	config := api.DefaultConfig()
	config.ReadHeaderTimeout, config.ReadTimeout, config.WriteTimeout, config.DrainDelay = timeout, timeout, timeout, 0
	server, err := api.New(config, slowRestore{takes: timeout + timeout/4})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.ServeOperatorSocket(l) }()
	c, err := client.New(client.Config{Addresses: []string{l.Addr().String()}, AttemptTimeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		if err := errors.Join(server.Shutdown(context.Background()), <-ended); err != nil {
			t.Error(err)
		}
	})
	return c
}

func TestRepairLog_OutlastsTimeouts(t *testing.T) {
	t.Parallel()
	if _, err := serveSlowRestore(t, 2*time.Second).RepairLog(t.Context(), false); err != nil {
		t.Error(err)
	}
}

// The request timeouts limit client inactivity, not the duration of the restore.
func TestRestore_OutlastsTimeouts(t *testing.T) {
	t.Parallel()
	const timeout = 2 * time.Second // allows for pauses on a busy machine
	c := serveSlowRestore(t, timeout)
	// The upload also takes longer than the timeout.
	reading, writing := io.Pipe()
	go func() {
		for range 8 {
			time.Sleep(timeout / 6)
			_, _ = writing.Write([]byte("part"))
		}
		_ = writing.Close()
	}()
	restored, err := c.Restore(t.Context(), reading, session.RestoreOptions{Sessions: session.KeepSessions})
	if err != nil || restored.Users != 32 {
		t.Errorf("got %+v, %v", restored, err)
	}
}
