package server_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/cmd/internal/server"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

// firstScrape returns /metrics of a new server with one connected application and no other requests.
func firstScrape(t *testing.T, backend string) string {
	t.Helper()
	return scrapeWith(t, backend, nil)
}

// scrapeWith is like firstScrape, with additional settings.
func scrapeWith(t *testing.T, backend string, settings map[string]string) string {
	t.Helper()
	dir := newDataDir(t)
	secret := filepath.Join(dir, "webhook.secret")
	if err := os.WriteFile(secret, []byte(strings.Repeat("a", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := map[string]string{
		"webhook.url": "http://127.0.0.1:1/", "webhook.secret_file": secret,
		"node.data_dir": dir, "api.listen": "127.0.0.1:0", "api.drain_delay": "0s", "storage.type": backend,
		"audit.file": filepath.Join(dir, "audit.log"), "protocols.netx": "true",
		"protocols.redis.listen": testutil.ReserveAddress(t), "protocols.sentinel.listen": "127.0.0.1:0",
		"protocols.redis.allow_unencrypted": "true",
	}
	if backend == config.BackendRaft {
		flags["peer.listen"], flags["gossip.listen"] = "127.0.0.1:0", "127.0.0.1:0"
	}
	maps.Copy(flags, settings)
	c, err := config.Load(config.Sources{Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	s, err := server.Start(t.Context(), server.Options{Config: c, Logger: slog.New(slog.DiscardHandler), Fatal: fatal(t)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	key := addApplication(t, s, c.Socket)
	scheme := "https://"
	if settings["api.tls.cert_file"] == "" {
		scheme = "http://"
		connectApplication(t, flags["protocols.redis.listen"], key)
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, scheme+s.Address()+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true,
	}}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("/metrics: %s, %v", response.Status, err)
	}
	return string(text)
}

func connectApplication(t *testing.T, address string, key session.Key) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "AUTH %s\r\n", key.Reveal())
	if reply, err := bufio.NewReader(conn).ReadString('\n'); reply != "+OK\r\n" {
		t.Fatalf("AUTH: got %q, %v", reply, err)
	}
}

func addApplication(t *testing.T, s *server.Server, socket string) session.Key {
	t.Helper()
	testutil.Eventually(t, "ready", func() bool { return s.Ready() == nil })
	operator, err := client.New(client.Config{Socket: socket})
	if err != nil {
		t.Fatal(err)
	}
	defer operator.Close()
	created, err := operator.CreateApplication(t.Context(), session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	return created.Key
}

// storeScrape is like firstScrape, for a node with an external store.
func storeScrape(t *testing.T) string {
	t.Helper()
	c := node.DefaultConfig()
	registry := prometheus.NewRegistry()
	c.Cluster.Dir, c.Store, c.Registerer = t.TempDir(), memory.New(time.Now), registry
	c.Logger, c.Fatal = slog.New(slog.DiscardHandler), fatal(t)
	n, err := node.New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	reply := new(page)
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(reply, new(http.Request))
	return reply.String()
}

// page records a handler's response.
type page struct{ strings.Builder }

func (*page) Header() http.Header { return http.Header{} }
func (*page) WriteHeader(int)     {}

// helpOf returns the help text of each metric in a scrape, except the Go runtime's.
func helpOf(scrape string) map[string]string {
	found := map[string]string{}
	for lines := bufio.NewScanner(strings.NewReader(scrape)); lines.Scan(); {
		rest, ok := strings.CutPrefix(lines.Text(), "# HELP ")
		if name, help, _ := strings.Cut(rest, " "); ok && strings.HasPrefix(name, "hydrastore_") {
			found[name] = help
		}
	}
	return found
}

// TestMetricsPage checks that docs/monitoring.md lists exactly the metrics of a new server. Every metric must therefore
// be exported from the start, although a labeled counter only appears once it has a series.
func TestMetricsPage(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(hydrastore_\\w+)` \\| (.*?) \\|").FindAllStringSubmatch(string(text), -1) {
		if rows[row[1]] != "" {
			t.Errorf("the page has two rows of %s", row[1])
		}
		rows[row[1]] = row[2]
	}
	served, ofStore := helpOf(firstScrape(t, config.BackendRaft)), helpOf(storeScrape(t))
	if alone := helpOf(firstScrape(t, config.BackendLocal)); !maps.Equal(alone, served) {
		t.Errorf("a standalone server and a cluster node have different metrics:\n%v\n%v", alone, served)
	}
	for name, help := range ofStore {
		if other, both := served[name]; both && other != help {
			t.Errorf("%s has two explanations: %q and %q", name, other, help)
		}
		served[name] = help
	}
	for _, name := range slices.Sorted(maps.Keys(served)) {
		if rows[name] != served[name] {
			t.Errorf("the page has %q for a metric, want this row:\n| `%s` | %s |", rows[name], name, served[name])
		}
	}
	for _, name := range regexp.MustCompile(`hydrastore_\w+`).FindAllString(string(text), -1) {
		if served[name] == "" && served[strings.TrimSuffix(name, "_bucket")] == "" {
			t.Errorf("the page names %s, and no new server has it", name)
		}
	}
}

// An expression over a nonexistent metric would silently return nothing.
func TestMetrics_AlertsAndDashboardUseExisting(t *testing.T) {
	t.Parallel()
	scrape := firstScrape(t, config.BackendRaft)
	for _, name := range []string{
		"deploy/prometheus/alerts.yml", "deploy/prometheus/alerts_test.yml", "deploy/grafana/hydrastore.json",
	} {
		text, err := os.ReadFile(filepath.Join("../../..", name))
		if err != nil {
			t.Fatal(err)
		}
		for _, metric := range regexp.MustCompile(`\b(hydrastore|process)_\w+`).FindAllString(string(text), -1) {
			if !strings.Contains(scrape, "\n"+metric+" ") && !strings.Contains(scrape, "\n"+metric+"{") {
				t.Errorf("%s names %s, which no new server shows", name, metric)
			}
		}
	}
}

// The on-call operator must find instructions for every alert.
func TestAlerts_HaveRunbooks(t *testing.T) {
	t.Parallel()
	alerts, err := os.ReadFile("../../../deploy/prometheus/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	names := func(text []byte, before string) (all []string) {
		for _, m := range regexp.MustCompile(`(?m)^`+before+`(Hydrastore\w+)$`).FindAllSubmatch(text, -1) {
			all = append(all, string(m[1]))
		}
		return all
	}
	there, reported := names(alerts, ` +- alert: `), names(page, "### ")
	if len(there) == 0 || !slices.Equal(there, reported) {
		t.Errorf("the alerts are\n%q, and docs/monitoring.md has chapters for\n%q", there, reported)
	}
}

// An alert on a counter's increase misses the event that creates the series.
func TestMetrics_SeriesStartAtZero(t *testing.T) {
	t.Parallel()
	scrape := "\n" + firstScrape(t, config.BackendRaft)
	for _, series := range []string{
		`hydrastore_password_attempts_total{outcome="throttled"}`,
		`hydrastore_logins_total{outcome="success"}`, `hydrastore_logins_total{outcome="rejected"}`, `hydrastore_logins_total{outcome="failed"}`,
		`hydrastore_sessions_ended_total{cause="idle"}`, `hydrastore_sessions_ended_total{cause="logout"}`,
		`hydrastore_sessions_ended_total{cause="evicted"}`, `hydrastore_sessions_ended_total{cause="reused_key"}`,
		`hydrastore_address_mismatches_total{bind_address="strict"}`, `hydrastore_touches_total{touch="sync"}`,
		`hydrastore_authentications_total{authenticator="local",outcome="unavailable"}`,
		`hydrastore_http_requests_total{method="POST",route="/v1/sessions",status="429"}`,
		`hydrastore_http_requests_total{method="GET",route="/v1/session",status="503"}`,
		`hydrastore_protocol_operations_total{operation="other",protocol="netx",result="internal"}`,
		`hydrastore_audit_lost_lines_total`,
		`hydrastore_application_incidents_total{application="shop",kind="out_of_memory"}`,
	} {
		if !strings.Contains(scrape, "\n"+series+" 0\n") {
			t.Errorf("a new server does not show %s 0", series)
		}
	}
}

// An expired certificate locks out clients and peers.
func TestMetrics_CertificateExpiry(t *testing.T) {
	t.Parallel()
	end := time.Now().Add(time.Hour).Truncate(time.Second)
	files, err := testutil.NewCA().Issue(t.TempDir(), "node.hydrastore", end)
	if err != nil {
		t.Fatal(err)
	}
	cert, key := files.Cert, files.Key
	api := map[string]string{"api.tls.cert_file": cert, "api.tls.key_file": key}
	want := func(scrape, of, value string) {
		t.Helper()
		series := fmt.Sprintf("hydrastore_certificate_expiry_timestamp_seconds{listener=%q} %s\n", of, value)
		if !strings.Contains(scrape, series) {
			t.Errorf("there is no %s", series)
		}
	}
	scrape, seconds := scrapeWith(t, config.BackendRaft, api), strconv.FormatFloat(float64(end.Unix()), 'g', -1, 64)
	want(scrape, "api", seconds)
	want(scrape, "peer", "+Inf")
	peer := map[string]string{"peer.tls.ca_file": files.CA, "peer.tls.cert_file": cert, "peer.tls.key_file": key}
	scrape = scrapeWith(t, config.BackendRaft, peer)
	want(scrape, "api", "+Inf")
	want(scrape, "peer", seconds)
}
