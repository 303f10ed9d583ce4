package repotest_test

import (
	"go/ast"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// testName matches a test name in the documentation.
var testName = regexp.MustCompile("`(Test[A-Z][A-Za-z0-9_]*)`")

// Every test that the documentation cites as evidence must exist.
func TestDocs_NamedTestsExist(t *testing.T) {
	t.Parallel()
	exists := map[string]bool{}
	for _, s := range sources(t) {
		for _, d := range s.code.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && s.test {
				exists[f.Name.Name] = true
			}
		}
	}
	found := 0
	err := fs.WalkDir(os.DirFS(moduleRoot), "docs", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".md" {
			return err
		}
		text, err := os.ReadFile(inModule(name))
		for _, m := range testName.FindAllStringSubmatch(string(text), -1) {
			found++
			if !exists[m[1]] {
				t.Errorf("%s names %s, which does not exist", name, m[1])
			}
		}
		return err
	})
	if err != nil || found < 100 {
		t.Errorf("%d names of tests in the pages, %v", found, err)
	}
}

// Every requirement names the responsible party, and cites a test if that is Hydrastore.
func TestDocs_SecurityTablesAreComplete(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(inModule("docs/owasp.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, tables, found := strings.Cut(string(text), "## OWASP ASVS 5.0, V6")
	lines, chapter7, sheet := 0, 0, 0
	for line := range strings.Lines(tables) {
		cells := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), "|")
		if len(cells) < 4 || strings.Contains(line, "---") || strings.Contains(cells[0], "id") ||
			strings.Contains(cells[0], "#") {
			continue
		}
		lines++
		id, who, how := strings.TrimSpace(cells[0]), strings.TrimSpace(cells[len(cells)-2]), cells[len(cells)-1]
		switch {
		case strings.HasPrefix(id, "7."):
			chapter7++
		case strings.HasPrefix(id, "C"):
			sheet++
		}
		if !strings.Contains(" H A HA HO O – ", " "+who+" ") {
			t.Errorf("%s: %q is not a valid responsible party", id, who)
		}
		if strings.Contains(who, "H") && !testName.MatchString(how) && !strings.Contains(how, "as 7.") {
			t.Errorf("%s: no test shows it", id)
		}
	}
	if !found || chapter7 != 19 || sheet != 20 || lines < 60 {
		t.Errorf("the tables have %d lines, %d of V7 and %d of the cheat sheet; want all 19 and 20", lines, chapter7, sheet)
	}
}
