package pages_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/pages"
)

// dirWith creates a directory with the given files.
func dirWith(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestTemplates_Override(t *testing.T) {
	t.Parallel()
	b := newFixture(t, dirWith(t, map[string]string{
		"style.css":   "h1 { color: red }",
		"logout.html": `{{template "top"}}<title>Tschüs</title><main><h1>Tschüs</h1></main>{{template "bottom"}}`,
		"README.md":   "left alone",
	})).browser()
	p := b.get(logoutPage)
	p.want(t, http.StatusOK, "<h1>Tschüs</h1>", "h1 { color: red }")
	wantSafe(t, "the operator's page", p)
	b.get(loginPage).want(t, http.StatusOK, "<h1>Log in</h1>", "h1 { color: red }")
}

// An invalid template is reported at startup with its file and line.
func TestTemplates_ErrorsNameFileAndLine(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, text, want string }{
		{"login.html", "<p>\n{{if .User}}\n", "login.html:3:"},
		{"login.html", "<p>\n{{.Usr}}", "login.html:2:"},
		{"login.html", "<p>\n\n{{template \"nothing\"}}", "login.html:3:"},
		{"login.html", "<p>\n<a href='{{if .User}}'{{end}}>", "login.html:2:"},
		{"longin.html", "", "there is no such page; use "},
		{"notes.txt", "", "has no page; use "},
	} {
		dir := dirWith(t, map[string]string{test.name: test.text})
		err := pages.ValidateTemplateDir(dir)
		if err == nil || !strings.Contains(err.Error(), test.want) || !strings.HasPrefix(err.Error(), dir) {
			t.Errorf("%s %q: got %v, want %q in it", test.name, test.text, err, test.want)
		}
	}
	if err := pages.ValidateTemplateDir(filepath.Join(t.TempDir(), "none")); err == nil {
		t.Error("a missing directory was accepted")
	}
}
