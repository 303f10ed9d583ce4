package repotest_test

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	module     = "github.com/hydrastore/hydrastore"
	moduleRoot = "../.."
)

// inModule returns the path of a file whose slash-separated name is relative to the module root.
func inModule(name string) string { return filepath.Join(moduleRoot, filepath.FromSlash(name)) }

// source is one Go file of the module.
type source struct {
	name string // slash-separated, relative to the module root
	test bool
	code *ast.File
}

func (s source) generated() bool { return ast.IsGenerated(s.code) }

func (s source) imports() []string {
	var all []string
	for _, spec := range s.code.Imports {
		name, _ := strconv.Unquote(spec.Path.Value)
		all = append(all, name)
	}
	return all
}

// sources parses every Go file of the module, whatever its build constraints.
func sources(t *testing.T) []source {
	t.Helper()
	var all []source
	err := fs.WalkDir(os.DirFS(moduleRoot), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && name != "." &&
			(strings.HasPrefix(entry.Name(), ".") || entry.Name() == "testdata" || hasModule(name)) {
			return fs.SkipDir
		}
		if entry.IsDir() || path.Ext(name) != ".go" {
			return nil
		}
		const mode = parser.ParseComments | parser.SkipObjectResolution
		code, err := parser.ParseFile(token.NewFileSet(), inModule(name), nil, mode)
		if err != nil {
			return err
		}
		all = append(all, source{name: name, test: strings.HasSuffix(name, "_test.go"), code: code})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 20 {
		t.Fatalf("found %d Go files; is this the module's root?", len(all))
	}
	return all
}

// hasModule reports whether dir is a separate module, such as bench.
func hasModule(dir string) bool {
	found, _ := filepath.Glob(inModule(dir + "/go.mod"))
	return len(found) > 0
}

// textFiles returns the repository's text files by slash-separated path, without local and third-party files.
func textFiles(t *testing.T) map[string]string {
	t.Helper()
	skipped := []string{".git", ".env", "bin", "data", "dist", "node_modules", "package-lock.json", "go.sum"}
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(moduleRoot), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains(skipped, entry.Name()) && entry.IsDir():
			return fs.SkipDir
		case slices.Contains(skipped, entry.Name()) || !entry.Type().IsRegular():
			return nil
		}
		data, err := os.ReadFile(inModule(name))
		if !bytes.Contains(data, []byte{0}) {
			files[name] = string(data)
		}
		return err
	})
	if err != nil || files["README.md"] == "" {
		t.Fatalf("read %d files: %v", len(files), err)
	}
	return files
}
