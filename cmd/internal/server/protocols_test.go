package server_test

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/server"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// startLogged starts a single node with additional settings, and returns its log.
func startLogged(t *testing.T, more map[string]string) (*server.Server, *logBuffer) {
	t.Helper()
	log := &logBuffer{}
	s, err := server.Start(t.Context(), server.Options{
		Config: settingsIn(t, newDataDir(t), more), Logger: slog.New(slog.NewTextHandler(log, nil)), Fatal: fatal(t),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return s, log
}

func TestDisabledFeature_NotFoundNamesTheSetting(t *testing.T) {
	t.Parallel()
	const noSetting = "no such route"
	for _, c := range []struct{ settings, details map[string]string }{
		{nil, map[string]string{
			"/console": "api.console", "/console/sessions": "api.console", "/.hydrastore/login": "api.cookie.name",
			"/api": "protocols.faircom", "/interface/flat": "protocols.livejournal", "/x7/json": "protocols.netx",
			"/backchannel-logout": "oidc.issuers", "/consoles": noSetting,
		}},
		{
			map[string]string{"api.cookie.name": "session", "api.console": "true", "api.admin_listen": "localhost:0"},
			map[string]string{"/console": "api.admin_listen", "/.hydrastore/nothing": noSetting},
		},
	} {
		s, _ := startLogged(t, c.settings)
		for path, want := range c.details {
			status, reply := do(t, http.MethodGet, "http://"+s.Address()+path, "")
			if detail, _ := reply["detail"].(string); status != http.StatusNotFound || !strings.Contains(detail, want) {
				t.Errorf("%s: got %d %v, want 404 with %q", path, status, reply, want)
			}
		}
	}
}

func TestTLS_FailedHandshakesAreLoggedAndCounted(t *testing.T) {
	t.Parallel()
	certFile, keyFile, pool := testutil.LoopbackCert(t)
	free := reserveAddresses(t, 3)
	s, log := startLogged(t, map[string]string{
		"api.tls.cert_file": certFile, "api.tls.key_file": keyFile,
		"api.admin_listen": free[0], "protocols.redis.listen": free[1], "peer.listen": free[2],
		"protocols.redis.allow_unencrypted": "true",
	})
	for _, address := range append([]string{s.Address()}, free...) {
		for range 2 {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.WriteString(conn, "PING plain\r\n"); err != nil {
				t.Fatal(err)
			}
			conn.Close()
		}
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}}
	defer client.CloseIdleConnections()
	for metric, want := range map[string]string{"http_tls": "4", "redis_tls": "2", "peer": "2"} {
		line := "\nhydrastore_" + metric + "_handshake_failures_total " + want + "\n"
		testutil.Eventually(t, line, func() bool {
			response, err := client.Get("https://" + free[0] + "/metrics")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			text, err := io.ReadAll(response.Body)
			return err == nil && strings.Contains(string(text), line)
		})
	}
	for _, want := range []string{"listener=" + s.Address(), "listener=" + free[0], "listener=" + free[1], "peer port"} {
		testutil.Eventually(t, "a warning with "+want, func() bool { return strings.Contains(log.String(), want) })
	}
}
