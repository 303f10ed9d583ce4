package server_test

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/cmd/internal/server"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// queryCommanderFile is QueryCommander's example for local tokens, without the directory.
const queryCommanderFile = `tokenizer:
  type: local
  timeout: 20 # minutes
  safe_password: abc123456abcdef
  path: `

// localSettings loads that example with a free port and a temporary directory.
func localSettings(t *testing.T, dir string) config.Config {
	t.Helper()
	file := filepath.Join(dir, "settings.yml")
	if err := os.WriteFile(file, []byte(queryCommanderFile+filepath.Join(dir, "tokens")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(config.Sources{File: file, Flags: map[string]string{
		"node.data_dir": filepath.Join(
			dir,
			"data",
		), "node.name": "alone", "api.listen": "127.0.0.1:0", "api.drain_delay": "0s", "limits.request_timeout": "60s",
	}})
	if err != nil {
		t.Fatal(err)
	}
	return withCheapHashing(c)
}

func startLocal(t *testing.T, c config.Config) *server.Server {
	t.Helper()
	s, err := server.Start(
		t.Context(),
		server.Options{
			Config:        c,
			AdminPassword: adminPassword,
			Version:       "v1",
			Logger:        slog.New(slog.DiscardHandler),
			Fatal:         fatal(t),
		},
	)
	if err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "ready", func() bool { return s.Ready() == nil })
	return s
}

func stop(t *testing.T, s *server.Server) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), time.Minute)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Errorf("stop: %v", err)
	}
}

func bearer(t *testing.T, method, url, key string) (int, string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+key)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var text strings.Builder
	if err := response.Write(&text); err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, text.String()
}

// TestLocalStorage_SurvivesRestart: QueryCommander's settings start a server that keeps its sessions over restarts,
// without peers.
func TestLocalStorage_SurvivesRestart(t *testing.T) {
	t.Parallel()
	c := localSettings(t, newDataDir(t))
	c.Audit.File = filepath.Join(t.TempDir(), "audit.log")
	if c.Backend != config.BackendLocal || len(c.ConfiguredPolicies()) != 1 ||
		c.ConfiguredPolicies()[0].IdleTimeout != 20*time.Minute {
		t.Fatalf("backend %q, policies %+v", c.Backend, c.ConfiguredPolicies())
	}
	s := startLocal(t, c)
	base := "http://" + s.Address()
	status, issued := do(
		t,
		"POST",
		base+"/v1/sessions",
		`{"user":"admin","password":"`+adminPassword+`","policy":"tokenizer","attributes":{"credentials":"scott/tiger"}}`,
	)
	if status != http.StatusCreated {
		t.Fatalf("log in: %d %v", status, issued)
	}
	key, _ := issued["key"].(string)
	if status, _ := do(t, "GET", base+"/readyz", ""); status != http.StatusOK {
		t.Errorf("readyz: %d", status)
	}
	if _, text := do(t, "GET", base+"/metrics", ""); !strings.Contains(
		text["text"].(string),
		`hydrastore_password_attempts_total{outcome="success"} 1`,
	) {
		t.Errorf("metrics: %v", text)
	}
	if status, reply := bearer(t, "GET", base+"/v1/cluster", key); status != http.StatusOK ||
		!strings.Contains(reply, `"healthy":true,"leader_id"`) ||
		strings.Count(reply, `"role"`) != 1 {
		t.Errorf("cluster: %d %s", status, reply)
	}
	_, err := server.Start(t.Context(), server.Options{Config: c, Logger: slog.New(slog.DiscardHandler), Fatal: fatal(t)})
	if err == nil || !strings.Contains(err.Error(), "another process uses this data directory") {
		t.Errorf("a second server: %v", err)
	}
	stop(t, s)
	s = startLocal(t, c)
	base = "http://" + s.Address()
	if status, reply := bearer(t, "GET", base+"/v1/session", key); status != http.StatusOK ||
		!strings.Contains(reply, `"attributes":{},`) ||
		!strings.Contains(reply, `"sealed_attributes":{"credentials":"scott/tiger"}`) {
		t.Errorf("after a restart: %d %s", status, reply)
	}
	if status, reply := bearer(t, "DELETE", base+"/v1/session", key); status != http.StatusNoContent {
		t.Errorf("log out: %d %s", status, reply)
	}
	stop(t, s)
	s = startLocal(t, c)
	if status, reply := bearer(t, "GET", "http://"+s.Address()+"/v1/session", key); status != http.StatusUnauthorized {
		t.Errorf("after logout and restart: %d %s", status, reply)
	}
	stop(t, s)
	if auditLog, err := os.ReadFile(c.Audit.File); err != nil || strings.Count(string(auditLog), `"event":"login"`) != 1 {
		t.Errorf("audit log: %v\n%s", err, auditLog)
	}
}

// TestSealCredentials checks that the setting takes effect with Raft and with an external store.
func TestSealCredentials(t *testing.T) {
	t.Parallel()
	inCluster := settingsIn(t, newDataDir(t), map[string]string{"tokenizer.timeout": "20"})
	own := settingsIn(t, newDataDir(t), map[string]string{"tokenizer.timeout": "20", "storage.shared_sessions": "false"})
	for name, c := range map[string]config.Config{"raft": inCluster, "local": localSettings(t, newDataDir(t)),
		"a node's own": own} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.Sealing.Password = ""
			for _, seal := range []bool{true, false} {
				c.Sealing.PlainCredentials = !seal
				s := startLocal(t, c)
				status, reply := do(
					t,
					"POST",
					"http://"+s.Address()+"/v1/sessions",
					`{"user":"admin","password":"`+adminPassword+`","policy":"tokenizer","attributes":{"credentials":"scott/tiger"}}`,
				)
				rejected := status == http.StatusConflict && reply["field"] == "attributes"
				if rejected != seal || (!rejected && status != http.StatusCreated) {
					t.Errorf("seal %v: %d %v", seal, status, reply)
				}
				stop(t, s)
			}
		})
	}
}

// A server whose passphrase does not match the sealed data does not serve.
func TestStart_WrongPassphrase(t *testing.T) {
	t.Parallel()
	c := localSettings(t, newDataDir(t))
	stop(t, startLocal(t, c))
	c.Sealing.Password = "quite another one"
	failed := make(chan error, 1)
	s, err := server.Start(
		t.Context(),
		server.Options{Config: c, Logger: slog.New(slog.DiscardHandler), Fatal: func(err error) { failed <- err }},
	)
	if err != nil {
		t.Fatal(err)
	}
	if err := <-failed; !strings.Contains(err.Error(), "encryption.passphrase is not the one") {
		t.Errorf("got %v", err)
	}
	stop(t, s)
}

func TestLog_IsSampledWhileDataDiskHasLittleSpace(t *testing.T) {
	t.Parallel()
	c, log := settings(t), &logBuffer{}
	c.Cluster.DiskBytes = 1 << 30
	c.Cluster.Faults = &cluster.FaultInjectionHooks{FreeBytes: func() uint64 { return 300 << 20 }}
	s, err := server.Start(t.Context(), server.Options{Config: c, Logger: newLogger(log, c.Log), Fatal: fatal(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer stop(t, s)
	testutil.Eventually(t, "a sampled request", func() bool {
		do(t, "GET", "http://"+s.Address()+"/v1/nothing", "")
		return strings.Contains(log.String(), "sampled_because")
	})
	isCounted := regexp.MustCompile(`(?m)^hydrastore_sampled_out_log_lines_total [1-9]`).MatchString
	testutil.Eventually(t, "an omitted line in the metrics", func() bool {
		do(t, "GET", "http://"+s.Address()+"/v1/nothing", "")
		_, reply := do(t, "GET", "http://"+s.Address()+"/metrics", "")
		return isCounted(reply["text"].(string))
	})
}
