package pages_test

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"
)

// alerts returns the texts that a screen reader announces immediately.
func alerts(t *testing.T, p page) (texts []string) {
	t.Helper()
	for _, n := range p.elements(t, func(n *html.Node) bool { return attribute(n, "role") == "alert" }) {
		texts = append(texts, textOf(n))
	}
	return texts
}

// A screen reader can identify every element of every page.
func TestPages_Accessible(t *testing.T) {
	t.Parallel()
	h := newFixture(t, "")
	known, other := h.browser(), h.browser()
	known.logIn("ada")
	other.logIn("ada")
	for name, p := range map[string]page{
		"log in":          h.browser().get(loginPage),
		"wrong":           h.browser().post(loginPage, login("ada", "wrong")),
		"logged in":       known.get(loginPage),
		"again":           known.get(loginPage + "?max_auth_age=1"),
		"log out":         known.get(logoutPage),
		"devices":         known.get(devicesPage),
		"password":        known.get(passwordPage),
		"logged out":      h.browser().post(logoutPage, nil),
		"unreadable form": known.get(devicesPage + "?%zz"),
	} {
		wantSafe(t, name, p)
		wantAccessible(t, name, p)
	}
}

// wantSafe checks that a page's Content-Security-Policy allows only its style.
func wantSafe(t *testing.T, name string, p page) {
	t.Helper()
	_, rest, _ := strings.Cut(p.text, "<style>")
	style, _, _ := strings.Cut(rest, "</style>")
	sum := sha256.Sum256([]byte(style))
	policy := p.Header.Get("Content-Security-Policy")
	for _, part := range []string{
		"default-src 'none'", "style-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'",
		"frame-ancestors 'none'", "base-uri 'none'",
	} {
		if !slices.Contains(strings.Split(policy, "; "), part) {
			t.Errorf("%s: got the policy %q, want %q in it", name, policy, part)
		}
	}
	for _, n := range p.elements(t, func(*html.Node) bool { return true }) {
		for _, a := range n.Attr {
			if n.Data == "script" || a.Key == "style" || strings.HasPrefix(a.Key, "on") || strings.Contains(a.Val, "//") {
				t.Errorf("%s: <%s %s=%q> needs more than the policy allows", name, n.Data, a.Key, a.Val)
			}
		}
	}
}

func wantAccessible(t *testing.T, name string, p page) {
	t.Helper()
	count := func(tag string) int {
		return len(p.elements(t, func(n *html.Node) bool { return n.Data == tag && textOf(n) != "" }))
	}
	if count("h1") != 1 || count("title") != 1 || count("main") != 1 {
		t.Errorf("%s: got %d headings, %d titles and %d main parts, want one of each",
			name, count("h1"), count("title"), count("main"))
	}
	labels, ids := map[string]bool{}, map[string]bool{}
	for _, n := range p.elements(t, func(n *html.Node) bool { return n.Data == "label" && textOf(n) != "" }) {
		labels[attribute(n, "for")] = true
	}
	for _, n := range p.elements(t, func(*html.Node) bool { return true }) {
		id := attribute(n, "id")
		if id != "" && ids[id] {
			t.Errorf("%s: the id %s occurs twice", name, id)
		}
		ids[id] = true
		switch {
		case n.Data == "input" && attribute(n, "type") != "hidden" && !labels[id],
			(n.Data == "button" || n.Data == "a") && textOf(n) == "":
			t.Errorf("%s: <%s %v> has no accessible name", name, n.Data, n.Attr)
		}
	}
}
