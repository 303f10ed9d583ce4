//go:build integration

package e2e_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const prometheusDir = "../deploy/prometheus"

// TestAlerts tests the alert rules with promtool.
func TestAlerts(t *testing.T) {
	t.Parallel()
	promtool := testutil.RequireProgram(t, "promtool")
	for _, args := range [][]string{{"check", "config", "prometheus.yml"}, {"test", "rules", "alerts_test.yml"}} {
		cmd := exec.CommandContext(t.Context(), promtool, args...)
		cmd.Dir = prometheusDir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %q: %v\n%s", args, err, out)
		}
	}
}

// This test starts a real Prometheus as in docs/monitoring.md, with a shorter scrape interval and no alert delays. The
// dashboard's charts have data, and the alerts fire when a node is killed.
func TestPrometheus_AlertsOnDeadNode(t *testing.T) {
	t.Parallel()
	testutil.RequireProgram(t, "prometheus")
	c := (&cluster{t: t, dir: shortDir(t), redis: true}).bootstrap(3)
	c.admin()
	if err := c.redisClient(0, c.addApplication("shop")).Ping(t.Context()).Err(); err != nil { // some charts need that
		t.Fatal(err)
	}
	p := startPrometheus(t, c)
	for _, chart := range dashboard(t) {
		testutil.Eventually(t, "data for the chart "+chart.title, func() error {
			result, err := p.query(chart.expression)
			if err == nil && len(result) == 0 {
				err = fmt.Errorf("%s has no result", chart.expression)
			}
			return err
		})
	}
	p.awaitAlerts(map[string]int{"HydrastoreNodeDown": 0, "HydrastoreNoSpareNode": 0, "HydrastoreUnavailable": 0})
	c.nodes[2].kill()
	p.awaitAlerts(map[string]int{"HydrastoreNodeDown": 1, "HydrastoreNoSpareNode": 1, "HydrastoreUnavailable": 0})
	c.nodes[1].kill()
	p.awaitAlerts(map[string]int{"HydrastoreNodeDown": 3, "HydrastoreUnavailable": 1})
}

// prometheus is a running Prometheus server.
type prometheus struct {
	t       *testing.T
	address string
}

// startPrometheus starts a Prometheus that scrapes the nodes of c.
func startPrometheus(t *testing.T, c *cluster) *prometheus {
	t.Helper()
	dir, p := t.TempDir(), &prometheus{t, testutil.ReserveAddress(t)}
	var targets []string
	for _, s := range c.nodes {
		targets = append(targets, s.api)
	}
	for name, changes := range map[string][]string{
		"prometheus.yml": {`\b15s\b`, "1s", `targets: \[.*?8700.*?\]`, "targets: [" + strings.Join(targets, ", ") + "]"},
		"alerts.yml":     {`(?m)for: .*$`, "for: 0s"},
	} {
		text, err := os.ReadFile(filepath.Join(prometheusDir, name))
		if err != nil {
			t.Fatal(err)
		}
		for change := range slices.Chunk(changes, 2) {
			old := regexp.MustCompile(change[0])
			if !old.Match(text) {
				t.Fatalf("%s has no %s", name, old)
			}
			text = old.ReplaceAll(text, []byte(change[1]))
		}
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	startProcess(t, dir, "prometheus", environment(), testutil.RequireProgram(t, "prometheus"),
		"--config.file=prometheus.yml",
		"--storage.tsdb.path=data", "--web.listen-address="+p.address)
	return p
}

// sample is one series of a query result.
type sample struct {
	Metric map[string]string
}

func (p *prometheus) query(expression string) ([]sample, error) {
	request, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet,
		"http://"+p.address+"/api/v1/query?query="+url.QueryEscape(expression), nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var reply struct {
		Error string
		Data  struct{ Result []sample }
	}
	if err := json.NewDecoder(response.Body).Decode(&reply); err != nil {
		return nil, err
	}
	if reply.Error != "" {
		return nil, errors.New(reply.Error)
	}
	return reply.Data.Result, nil
}

// awaitAlerts waits until each alert fires the given number of times.
func (p *prometheus) awaitAlerts(want map[string]int) {
	p.t.Helper()
	testutil.Eventually(p.t, "alerts", func() error {
		firing, err := p.query(`ALERTS{alertstate="firing"}`)
		got := map[string]int{}
		for _, a := range firing {
			got[a.Metric["alertname"]]++
		}
		for name, n := range want {
			if got[name] != n {
				err = errors.Join(err, fmt.Errorf("%s fires %d times, want %d", name, got[name], n))
			}
		}
		return err
	})
}

// chart is one expression of the dashboard.
type chart struct{ title, expression string }

// dashboard reads deploy/grafana/hydrastore.json and substitutes Grafana's variables.
func dashboard(t *testing.T) (all []chart) {
	t.Helper()
	text, err := os.ReadFile("../deploy/grafana/hydrastore.json")
	if err != nil {
		t.Fatal(err)
	}
	var d struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(text, &d); err != nil {
		t.Fatal(err)
	}
	values := strings.NewReplacer("$job", "hydrastore", "$__rate_interval", "1m")
	for _, panel := range d.Panels {
		for _, target := range panel.Targets {
			// "> 0" hides idle series
			all = append(all, chart{panel.Title, values.Replace(strings.TrimSuffix(target.Expr, " > 0"))})
		}
	}
	if len(all) < 10 {
		t.Fatalf("the dashboard has %d expressions", len(all))
	}
	return all
}
