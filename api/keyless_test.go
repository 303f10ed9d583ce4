package api_test

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/pages"
)

// keylessPaths returns the paths that do more than look up a key for a client that has none: those whose rule says so,
// those that take a password, and those that an identity provider adds.
func keylessPaths(t *testing.T) map[string]bool {
	t.Helper()
	f := newAccessFixture(t, false)
	paths, ruled := map[string]bool{"/v1/sessions": true}, map[string]bool{}
	for route, rule := range accessRules() {
		_, path, _ := strings.Cut(route, " ")
		ruled[path] = true
		if rule.keyless || rule.inBody != "" {
			paths[path] = true
		}
	}
	login := idp.DefaultLoginConfig()
	login.Name, login.Title = "name", "Example"
	login.ClientSecret = func() string { return "the-client-secret-of-the-tests" }
	clients := must(idp.New(t.Context(), idp.Config{
		Issuers: []idp.Issuer{{URL: "https://id.example", ClientID: "hydrastore", Login: &login}},
	}))(t).Clients()
	sitePages := must(pages.New(pages.Config{Prefix: pages.DefaultPrefix, Providers: clients}, f.service))(t)
	for _, route := range slices.Concat(sitePages.Routes, must(console.New(f.service, clients...))(t).Routes) {
		if !ruled[route.Path] {
			paths[strings.Replace(route.Path, "/name", "/NAME", 1)] = true
		}
	}
	return paths
}

// TestAccess_EveryKeyAtEveryRoute ensures that each route has a rule, and that the others reject invalid keys.
func TestKeylessRoutes_HaveDocumentedBounds(t *testing.T) {
	t.Parallel()
	page := string(must(os.ReadFile("../docs/security.md"))(t))
	_, section, _ := strings.Cut(page, "### Routes without a key\n")
	section, _, _ = strings.Cut(section, "\n#")
	documented := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| (`/[^|]*)\\|").FindAllStringSubmatch(section, -1) {
		for path := range strings.SplitSeq(row[1], ",") {
			documented[strings.Trim(path, "` ")] = true
		}
	}
	if want := keylessPaths(t); !maps.Equal(documented, want) {
		t.Errorf("docs/security.md gives bounds for\n%q\nbut these routes need no key:\n%q",
			slices.Sorted(maps.Keys(documented)), slices.Sorted(maps.Keys(want)))
	}
}
