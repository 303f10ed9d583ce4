package repotest_test

import (
	"os"
	"os/exec"
	"slices"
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

// Every test binary that links a large library takes longer to build.
func TestDependencies_LargeLibrariesAreLinkedOnlyWhereUsed(t *testing.T) {
	t.Parallel()
	users := map[string][]string{
		"github.com/chromedp/": nil, // only with the integration tag
		"github.com/aws/": {
			"node/storelog/dynamodb", "node/storelog/dynamodb/dynamodbtest",
			"cmd/internal/server", "cmd/internal/dev", "cmd/internal/cli", "cmd/hydrastore", // these can run a server
		},
	}
	list := exec.CommandContext(t.Context(), "go", "list", "-tags=", "-test", "-f", "{{.ImportPath}}: {{.Deps}}", "./...")
	list.Dir = moduleRoot
	out, err := list.Output()
	if err != nil || !strings.Contains(string(out), " github.com/aws/") {
		t.Fatalf("go list: got %d bytes without the AWS SDK, %v", len(out), err)
	}
	for line := range strings.Lines(string(out)) {
		name, dependencies, _ := strings.Cut(strings.TrimPrefix(line, module+"/"), ":")
		if strings.Contains(name, " [") { // a part of a test binary, which has its own line
			continue
		}
		for library, allowed := range users {
			if strings.Contains(dependencies, library) && !slices.Contains(allowed, strings.TrimSuffix(name, ".test")) {
				t.Errorf("%s links %s: move the import to a file with the build tag integration", name, library)
			}
		}
	}
}
