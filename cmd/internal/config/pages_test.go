package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
)

// Errors in the pages are reported at load time, with the setting's name.
func TestLoad_ValidatesPages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "login.html"), []byte("<p>\n{{.Missing}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ settings, want string }{
		{`{cookie: {name: s}, pages: {dir: "` + dir + `"}}`, "login.html:2:"},
		{`{pages: {dir: "` + dir + `"}}`, "they need api.cookie.name"},
		{`{cookie: {name: s}, pages: {prefix: "", dir: "` + dir + `"}}`, "they need api.cookie.name"},
		{`{cookie: {name: s}, pages: {prefix: /v1/x}}`, "api.pages.prefix"},
		{`{cookie: {name: s}, pages: {prefix: x}}`, "api.pages.prefix"},
	} {
		if _, err := load(t, "api: "+test.settings, nil, nil); err == nil || !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %q in it", test.settings, err, test.want)
		}
	}
	for settings, want := range map[string]bool{
		`{}`:                  false,
		`{cookie: {name: s}}`: true,
		`{cookie: {name: s}, pages: {prefix: ""}}`:       false,
		`{cookie: {name: s}, pages: {prefix: /account}}`: true,
	} {
		c, err := load(t, "api: "+settings, nil, nil)
		if err != nil || c.API.ServesLoginPages() != want {
			t.Errorf("%s: pages are on: %v, %v, want %v", settings, c.API.ServesLoginPages(), err, want)
		}
	}
}

// A proxy in front of dev can pass on client addresses without any settings.
func TestLoad_DevTrustsLoopbackProxies(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		in   config.Sources
		want string
	}{
		"server": {config.Sources{}, "[]"},
		"dev":    {config.Sources{Dev: true}, "[127.0.0.1/32 ::1/128]"},
		"dev, its own": {
			config.Sources{Dev: true, Flags: map[string]string{"api.trusted_proxies": "10.0.0.5"}}, "[10.0.0.5/32]",
		},
		"dev, and none": {config.Sources{Dev: true, Flags: map[string]string{"api.trusted_proxies": ""}}, "[]"},
	} {
		c, err := config.Load(test.in)
		if got := fmt.Sprint(c.API.TrustedProxies); err != nil || got != test.want {
			t.Errorf("%s: got %s, %v, want %s", name, got, err, test.want)
		}
	}
}

// The console would expose its login page to every client of the API port. In dev, that is only this machine.
func TestLoad_ConsoleOffByDefault(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		in   config.Sources
		want bool
	}{
		"server":       {config.Sources{}, false},
		"server, on":   {config.Sources{Flags: map[string]string{"api.console": "true"}}, true},
		"dev":          {config.Sources{Dev: true}, true},
		"dev, and off": {config.Sources{Dev: true, Flags: map[string]string{"api.console": "false"}}, false},
	} {
		c, err := config.Load(test.in)
		if err != nil || c.API.Console != test.want {
			t.Errorf("%s: the console is on: %v, %v, want %v", name, c.API.Console, err, test.want)
		}
	}
}
