//go:build integration

package applications_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const annsPassword = "correct horse battery"

// Ann has a browser session, a shop session, and a REST session with a delegated one. Her page lists them. A session
// that she revokes there is rejected on every node, and the delegated session ends with its parent.
func TestDevicesPage_ListsAndRevokes(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte(annsPassword), 0o600); err != nil {
		t.Fatal(err)
	}
	nodes.operate(t, "user", "add", "ann", "--new-password-file", password)
	c := clientOf(t, "node/express")
	shop := c.start(t, nodes.add(t, "shop", "--realm", "cluster", "--user-field", c.userField)).browser(t)
	shop.logIn("ann")

	ann := &page{t: t}
	ann.submit(nodes.nodes[0], "login", url.Values{"user": {"ann"}, "password": {annsPassword}})
	login := map[string]string{"user": "ann", "password": annsPassword, "label": "terminal"}
	terminal := issueKey(t, nodes.nodes[0], "/v1/sessions", "", login)
	script := issueKey(t, nodes.nodes[1], "/v1/session/delegate", terminal, map[string]string{"label": "backup script"})
	devices := ann.devices(nodes.nodes[1])
	if len(devices) != 3 || devices["shop"] == "" || devices["terminal"] == "" || devices["backup script"] == "" {
		t.Fatalf("beside her own, the page lists %v; want the shop, the terminal and the script", devices)
	}

	ann.submit(nodes.nodes[0], "devices", url.Values{"end": {devices["shop"]}})
	if err := shop.expect("the shop", anonymous); err != nil {
		t.Error(err)
	}
	for i, n := range nodes.nodes {
		if status, _ := send(t, n, http.MethodGet, "/v1/session", script, ""); status != http.StatusOK {
			t.Errorf("the script at node %d: %d, want 200", i+1, status)
		}
	}
	ann.submit(nodes.nodes[1], "devices", url.Values{"end": {devices["terminal"]}})
	for i, n := range nodes.nodes {
		if status, _ := send(t, n, http.MethodGet, "/v1/session", script, ""); status != http.StatusUnauthorized {
			t.Errorf("the script at node %d without its parent: %d, want 401", i+1, status)
		}
	}
}

// page is a browser for Hydrastore's built-in pages. It stores the cookie itself, because Go's jar sends it only over
// TLS.
type page struct {
	t      *testing.T
	cookie *http.Cookie
}

func (p *page) request(n server, method, name string, form url.Values) (status int, text string) {
	p.t.Helper()
	r, err := http.NewRequestWithContext(
		p.t.Context(), method, "http://"+n.api+"/.hydrastore/"+name, strings.NewReader(form.Encode()),
	)
	if err != nil {
		p.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Sec-Fetch-Site", "same-origin")
	if p.cookie != nil {
		r.AddCookie(p.cookie)
	}
	reply, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		p.t.Fatal(err)
	}
	defer reply.Body.Close()
	for _, c := range reply.Cookies() {
		p.cookie = c
	}
	body, err := io.ReadAll(reply.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return reply.StatusCode, string(body)
}

// submit sends a form and expects a redirect, which indicates success.
func (p *page) submit(n server, name string, form url.Values) {
	p.t.Helper()
	if status, text := p.request(n, http.MethodPost, name, form); status != http.StatusSeeOther {
		p.t.Fatalf("%s: status %d\n%s", name, status, text)
	}
}

var endButton = regexp.MustCompile(`name="end" value="([^"]+)" aria-label="Log out ([^",]+)`)

// devices returns the IDs of the other sessions on the page, by name.
func (p *page) devices(n server) map[string]string {
	p.t.Helper()
	_, text := p.request(n, http.MethodGet, "devices", nil)
	found := map[string]string{}
	for _, button := range endButton.FindAllStringSubmatch(text, -1) {
		found[button[2]] = button[1]
	}
	return found
}

// issueKey posts a request that creates a session, and returns the new key.
func issueKey(t *testing.T, n server, path, callerKey string, fields map[string]string) (key string) {
	t.Helper()
	body, err := json.Marshal(fields)
	if err != nil {
		t.Fatal(err)
	}
	status, text := send(t, n, http.MethodPost, path, callerKey, string(body))
	var issued struct{ Key string }
	if err := json.Unmarshal([]byte(text), &issued); err != nil || status != http.StatusCreated {
		t.Fatalf("POST %s: status %d, %v\n%s", path, status, err, text)
	}
	return issued.Key
}

// send sends a request with a key to a node.
func send(t *testing.T, n server, method, path, key, body string) (status int, text string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.api+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if key != "" {
		r.Header.Set("Authorization", "Bearer "+key)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	reply, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	read, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply.StatusCode, string(read)
}
