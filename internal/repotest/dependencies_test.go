package repotest_test

import (
	"os"
	"strings"
	"testing"
)

// Every imported module has a line in docs/dependencies.md.
func TestDocs_ListsAllDependencies(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(inModule("docs/dependencies.md"))
	if err != nil {
		t.Fatal(err)
	}
	required := requiredModules(t)
	for _, s := range sources(t) {
		for _, name := range s.imports() {
			first, _, _ := strings.Cut(name, "/")
			if !strings.Contains(first, ".") || strings.HasPrefix(name, module) {
				continue
			}
			from := ""
			for _, candidate := range required {
				if (name == candidate || strings.HasPrefix(name, candidate+"/")) && len(candidate) > len(from) {
					from = candidate
				}
			}
			explained := strings.Contains(string(page), "`"+from+"`")
			if from == "" || !explained {
				t.Errorf("%s imports %s of the module %q, which docs/dependencies.md does not explain", s.name, name, from)
			}
		}
	}
}

func requiredModules(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(inModule("go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(strings.TrimPrefix(strings.TrimSpace(line), "require "))
		if len(fields) >= 2 && strings.Contains(fields[0], "/") {
			names = append(names, fields[0])
		}
	}
	return names
}
