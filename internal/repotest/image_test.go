package repotest_test

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
)

// .dockerignore must admit every file that `docker build` compiles or embeds.
func TestImage_IncludesAllSources(t *testing.T) {
	t.Parallel()
	ignored := dockerignore(t)
	needed := append(imageSources(t), "go.mod", "go.sum")
	missing := map[string]bool{}
	for _, name := range needed {
		if ignored(name) {
			missing[path.Dir(name)] = true
		}
	}
	for dir := range missing {
		t.Errorf("docker build needs files in %q, and .dockerignore leaves them out", dir)
	}
}

// Secrets that developers keep next to the sources must not reach the builder.
func TestImage_ExcludesSecrets(t *testing.T) {
	t.Parallel()
	ignored := dockerignore(t)
	for _, name := range []string{".env", ".git/config", "node1.yaml", "data1/raft.db", "certs/node1.key"} {
		if !ignored(name) {
			t.Errorf(".dockerignore lets %s through", name)
		}
	}
}

// The build image has the Go minor version that go.mod requires.
func TestImage_GoVersion(t *testing.T) {
	t.Parallel()
	wanted := firstMatch(t, "go.mod", `(?m)^go (\d+\.\d+)`)
	if got := firstMatch(t, "Dockerfile", `(?m)^FROM golang:(\d+\.\d+)\b`); got != wanted {
		t.Errorf("the Dockerfile builds with Go %s, go.mod requires %s", got, wanted)
	}
}

func firstMatch(t *testing.T, file, pattern string) string {
	t.Helper()
	text, err := os.ReadFile(inModule(file))
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(pattern).FindSubmatch(text)
	if found == nil {
		t.Fatalf("%s has no line like %s", file, pattern)
	}
	return string(found[1])
}

// imageSources lists the module's files that docker build reads, slash-separated and relative to the module root.
func imageSources(t *testing.T) []string {
	t.Helper()
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-json", "./cmd/hydrastore")
	list.Dir = moduleRoot
	list.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux")
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	root, err := filepath.Abs(moduleRoot)
	if err != nil {
		t.Fatal(err)
	}
	var files []string
	for packages := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p struct {
			Dir                         string
			Module                      *struct{ Main bool }
			GoFiles, SFiles, EmbedFiles []string
		}
		if err := packages.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if p.Module == nil || !p.Module.Main {
			continue
		}
		dir, err := filepath.Rel(root, p.Dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range slices.Concat(p.GoFiles, p.SFiles, p.EmbedFiles) {
			files = append(files, path.Join(filepath.ToSlash(dir), name))
		}
	}
	if len(files) < 100 {
		t.Fatalf("go list names %d files of this module", len(files))
	}
	return files
}

// dockerignore returns a function that reports whether .dockerignore excludes a file. Excluding a directory excludes
// its contents.
func dockerignore(t *testing.T) func(name string) bool {
	t.Helper()
	file, err := os.Open(inModule(".dockerignore"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	lines, err := ignorefile.ReadAll(file)
	if err != nil {
		t.Fatal(err)
	}
	patterns, err := patternmatcher.New(lines)
	if err != nil {
		t.Fatal(err)
	}
	return func(name string) bool {
		for ; name != "."; name = path.Dir(name) {
			if out, err := patterns.MatchesOrParentMatches(name); err != nil || out {
				return true
			}
		}
		return false
	}
}

// The builder has no .git, so the commit for `hydrastore version` must be passed in.
func TestImage_HasCommit(t *testing.T) {
	t.Parallel()
	for file, pattern := range map[string]string{
		"Dockerfile": `-X main\.commit=\$\{COMMIT\}`, "Makefile": `--build-arg COMMIT="\$\(COMMIT\)"`, "docker-compose.yml": `args: \[.*\bCOMMIT\b`,
	} {
		firstMatch(t, file, "("+pattern+")")
	}
}
