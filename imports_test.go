package hydrastore_test

import (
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

const module = "github.com/hydrastore/hydrastore"

// allowedImports lists the directories that each directory may import besides itself. Every top-level directory must be
// listed. A subdirectory belongs to its parent unless it is listed, too.
func allowedImports() map[string][]string {
	return map[string][]string{
		"":                  {},
		"session":           {"internal/keyspace"},
		"internal/keyspace": {},
		"fsm":               {"internal/keyspace", "session"},
		"fsm/backup":        {"internal/encryption", "fsm", "internal/keyspace", "session"},
		"cluster": {
			"internal/tlsreload", "internal/connlimit", "internal/encryption", "internal/loglimit", "internal/socket",
		},
		"node": {
			"node/internal/metric",
			"node/service", "node/sealing", "node/raftlog", "node/storelog", "node/batching", "node/audit",
			"node/events", "node/webhook", "cluster", "internal/encryption", "fsm/backup", "fsm", "internal/auth",
			"internal/keyspace", "session",
		},
		// The service runs over any log, so it imports neither the cluster nor Raft.
		"node/service": {
			"node/internal/metric",
			"node/internal/core", "node/kv", "node/backup", "node/sealing", "node/events", "internal/encryption", "fsm",
			"node/secondfactor", "internal/auth", "session",
		},
		"node/secondfactor":  {"fsm"},
		"node/kv":            {"node/internal/core", "fsm", "internal/keyspace", "internal/profile", "session"},
		"node/backup":        {"node/internal/core", "node/sealing", "internal/encryption", "fsm/backup", "fsm", "session"},
		"node/internal/core": {"node/internal/metric", "fsm", "session"},
		"node/sealing":       {"fsm", "internal/auth", "session"},
		"node/raftlog": {
			"node/internal/metric", "node/batching", "node/nodepb", "cluster", "internal/encryption", "fsm", "session",
		},
		"node/storelog":        {"node/internal/metric", "node/batching", "internal/encryption", "fsm", "session"},
		"node/internal/metric": {},
		"node/nodepb":          {},
		"node/batching":        {"node/internal/metric", "fsm", "session"},
		"node/audit":           {"fsm", "session"},
		"node/events":          {"node/nodepb", "fsm", "session"},
		"node/webhook":         {"session"},
		"api": {
			"api/apiv1", "internal/connlimit", "internal/tlsreload", "internal/requestlog", "internal/socket", "internal/keyspace",
			"internal/loglimit", "session",
		},
		"api/apiv1": {"session"}, // the client imports it, so it must not import the server
		"client":    {"api/apiv1", "session"},
		"cmd": {
			"api", "node", "node/audit", "node/webhook", "node/storelog", "fsm/backup", "client", "internal/keyspace", "session",
			"node/kv",
			"api/apiv1", "internal/auth", "internal/encryption", "internal/load", "internal/profile", "internal/requestlog",
		},
		"e2e":      {"client", "session"},
		"examples": {"client", "session"},

		"internal":            {}, // test support
		"internal/auth":       {"session"},
		"internal/connlimit":  {"session"},
		"internal/encryption": {},
		"internal/load":       {"client", "session"},
		"internal/loglimit":   {},
		"internal/profile":    {"internal/keyspace", "session"},
		"internal/requestlog": {},
		"internal/socket":     {},
		"internal/tlsreload":  {},
	}
}

// layerOf returns the listed directory that dir belongs to; "" is the module root.
func layerOf(dir string) string {
	for ; dir != "."; dir = path.Dir(dir) {
		if _, known := allowedImports()[dir]; known || !strings.Contains(dir, "/") {
			return dir
		}
	}
	return ""
}

// allowedModuleDirs lists the directories that may use each third-party module, which keeps it easy to replace.
func allowedModuleDirs() map[string][]string {
	return map[string][]string{
		"github.com/hashicorp/raft":           {"cluster"},
		"github.com/hashicorp/raft-boltdb":    {"cluster"},
		"github.com/hashicorp/raft-wal":       {"cluster"},
		"github.com/hashicorp/raft-autopilot": {"cluster"},
		"github.com/hashicorp/memberlist":     {"cluster"},
		"go.etcd.io/bbolt":                    {"cluster"},
		"github.com/labstack/echo":            {"api"},
		"github.com/pires/go-proxyproto":      {"api"},
		"github.com/creachadair/jrpc2":        {"api"},
		"github.com/coreos/go-oidc":           {"api"},
		"golang.org/x/oauth2":                 {"api"},
		"github.com/go-json-experiment/json":  {"api", "internal/profile"},
		"github.com/klauspost/compress":       {"fsm/internal/compress"},
		"github.com/tinylib/msgp":             {"internal/keyspace"},
		"github.com/yuin/gopher-lua":          {"internal/keyspace"},
		"github.com/KimMachineGun":            {"cmd"},
		"github.com/spf13":                    {"cmd"},
		"github.com/coreos/go-systemd":        {"cmd"},
		"golang.org/x/term":                   {"cmd"},
		"golang.org/x/crypto":                 {"internal/auth", "internal/encryption", "cmd/hydrastore"},
		"filippo.io/age":                      {"internal/encryption"},
		"golang.org/x/text":                   {"session"},
		"github.com/go-ldap/ldap":             {"internal/auth"},
		"github.com/go-webauthn/webauthn":     {"node/secondfactor"},
		"github.com/pquerna/otp":              {"node/secondfactor"},
		"github.com/jackc/puddle":             {"internal/auth"},
		"github.com/go-jose/go-jose":          {"internal/auth"},
		"google.golang.org/protobuf":          {"fsm", "cluster", "node"},
		"github.com/redis/go-redis":           {"node/storelog", "cmd", "api", "e2e"}, // api, e2e: tests
		"github.com/gomodule/redigo":          {"api"},
		"github.com/aws":                      {"node/storelog"},
		"github.com/prometheus/client_golang": {"api", "node", "cluster", "cmd"},
	}
}

// source is one Go file of the module.
type source struct {
	name   string // slash-separated, relative to the module root
	topDir string // the top-level directory
	test   bool
	code   *ast.File
}

func (s source) within(dir string) bool { return strings.HasPrefix(s.name, dir+"/") }

func (s source) generated() bool { return ast.IsGenerated(s.code) }

func (s source) imports() []string {
	var all []string
	for _, spec := range s.code.Imports {
		name, _ := strconv.Unquote(spec.Path.Value)
		all = append(all, name)
	}
	return all
}

func sources(t *testing.T) []source {
	t.Helper()
	var all []source
	err := filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && name != "." &&
			(strings.HasPrefix(entry.Name(), ".") || entry.Name() == "testdata" || hasModule(name)) {
			return fs.SkipDir
		}
		if entry.IsDir() || filepath.Ext(name) != ".go" {
			return nil
		}
		code, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		name = filepath.ToSlash(name)
		layer, _, nested := strings.Cut(name, "/")
		if !nested {
			layer = ""
		}
		all = append(all, source{name: name, topDir: layer, test: strings.HasSuffix(name, "_test.go"), code: code})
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
	found, _ := filepath.Glob(filepath.Join(dir, "go.mod"))
	return len(found) > 0
}

// isTestSupport reports whether the file belongs to a package that only tests import.
func (s source) isTestSupport() bool {
	return strings.HasSuffix(path.Dir(s.name), "test") || s.within("internal/testutil")
}

// Tests are exempt, because they combine the layers.
func TestImports_FollowLayers(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		layer := layerOf(path.Dir(s.name))
		allowed, known := allowedImports()[layer]
		if !known {
			t.Errorf("%s: directory %q is not listed; add it to allowedImports()", s.name, layer)
			continue
		}
		for _, name := range s.imports() {
			inside, ours := strings.CutPrefix(name, module+"/")
			if !ours || s.test {
				continue
			}
			if strings.HasPrefix(inside, "internal/") && s.isTestSupport() {
				continue
			}
			if to := layerOf(inside); to != layer && !slices.Contains(allowed, to) {
				t.Errorf("%s imports %s: %s may import only %v", s.name, inside, layer, allowed)
			}
		}
	}
}

// Everything depends on package session, so it imports only the standard library and Unicode support for names and
// passwords. Package keyspace imports only the standard library.
func TestImports_SessionIsALeaf(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		for _, name := range s.imports() {
			first, _, _ := strings.Cut(name, "/")
			if s.topDir == "session" && strings.Contains(first, ".") && !strings.HasPrefix(name, module+"/session") &&
				name != module+"/keyspace" && !strings.HasPrefix(name, "golang.org/x/text/") {
				t.Errorf("%s imports %s", s.name, name)
			}
		}
	}
}

// This also covers tests, except those of the command line, which exercise everything.
func TestImports_ThirdPartyModulesAreConfined(t *testing.T) {
	t.Parallel()
	for _, s := range sources(t) {
		for _, name := range s.imports() {
			for dir, layers := range allowedModuleDirs() {
				if (name == dir || strings.HasPrefix(name, dir+"/")) && !slices.ContainsFunc(layers, s.within) {
					t.Errorf("%s imports %s, which belongs to %v", s.name, name, layers)
				}
			}
			if !s.test && !s.isTestSupport() && (name == "testing" || strings.HasPrefix(name, "testing/")) {
				t.Errorf("%s imports %s into the product", s.name, name)
			}
		}
	}
}

// Every imported module has a line in docs/dependencies.md.
func TestDocs_ListsAllDependencies(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("docs/dependencies.md")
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
	text, err := os.ReadFile("go.mod")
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

// Many nodes run in one process, so they would all share import side effects and package-level state.
func TestPackages_HaveNoGlobalState(t *testing.T) {
	t.Parallel()
	packages := map[string][]source{}
	for _, s := range sources(t) {
		if !s.test && !s.generated() {
			packages[path.Dir(s.name)] = append(packages[path.Dir(s.name)], s)
		}
	}
	for _, files := range packages {
		variables := map[string]bool{}
		for _, s := range files {
			for _, name := range packageVariables(s.code) {
				variables[name] = true
			}
		}
		for _, s := range files {
			for _, name := range uninitializedVariables(s) {
				t.Errorf("%s: the package's variable %s has no value: where is it set?", s.name, name)
			}
			for _, decl := range s.code.Decls {
				f, ok := decl.(*ast.FuncDecl)
				if !ok {
					continue
				}
				if f.Recv == nil && f.Name.Name == "init" {
					t.Errorf("%s has an init function", s.name)
				}
				for _, name := range assignedVariables(f, variables) {
					t.Errorf("%s: %s changes the package's variable %s", s.name, f.Name.Name, name)
				}
			}
		}
	}
}

func packageVariables(file *ast.File) []string {
	var names []string
	for _, decl := range file.Decls {
		general, ok := decl.(*ast.GenDecl)
		if !ok || general.Tok != token.VAR {
			continue
		}
		for _, spec := range general.Specs {
			for _, name := range spec.(*ast.ValueSpec).Names {
				if name.Name != "_" {
					names = append(names, name.Name)
				}
			}
		}
	}
	return names
}

// uninitializedVariables finds package-level variables without an initializer, which are only useful if assigned later.
// Values set by the build (go:embed, the linker's version) are not state.
func uninitializedVariables(s source) []string {
	var names []string
	for _, decl := range s.code.Decls {
		general, ok := decl.(*ast.GenDecl)
		if !ok || general.Tok != token.VAR || embeds(general.Doc) {
			continue
		}
		for _, spec := range general.Specs {
			value := spec.(*ast.ValueSpec)
			linker := s.name == "cmd/hydrastore/main.go" && value.Names[0].Name == "version"
			if len(value.Values) == 0 && !embeds(value.Doc) && !linker {
				names = append(names, value.Names[0].Name)
			}
		}
	}
	return names
}

func embeds(doc *ast.CommentGroup) bool {
	return doc != nil &&
		slices.ContainsFunc(doc.List, func(c *ast.Comment) bool { return strings.HasPrefix(c.Text, "//go:embed ") })
}

// assignedVariables finds assignments to package-level variables or their contents. It ignores names that the function
// also declares.
func assignedVariables(f *ast.FuncDecl, variables map[string]bool) []string {
	own := map[string]bool{}
	var assigned []string
	target := func(e ast.Expr) {
		if id := root(e); id != nil && variables[id.Name] {
			assigned = append(assigned, id.Name)
		}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Field:
			for _, name := range n.Names {
				own[name.Name] = true
			}
		case *ast.ValueSpec:
			for _, name := range n.Names {
				own[name.Name] = true
			}
		case *ast.AssignStmt:
			for _, e := range n.Lhs {
				if id, ok := e.(*ast.Ident); ok && n.Tok == token.DEFINE {
					own[id.Name] = true
				} else {
					target(e)
				}
			}
		case *ast.RangeStmt:
			for _, e := range []ast.Expr{n.Key, n.Value} {
				if id, ok := e.(*ast.Ident); ok && n.Tok == token.DEFINE {
					own[id.Name] = true
				}
			}
		case *ast.IncDecStmt:
			target(n.X)
		}
		return true
	})
	return slices.DeleteFunc(assigned, func(name string) bool { return own[name] })
}

// root returns the variable a in a.b[c].d.
func root(e ast.Expr) *ast.Ident {
	for {
		switch x := e.(type) {
		case *ast.Ident:
			return x
		case *ast.SelectorExpr:
			e = x.X
		case *ast.IndexExpr:
			e = x.X
		case *ast.StarExpr:
			e = x.X
		case *ast.ParenExpr:
			e = x.X
		default:
			return nil
		}
	}
}
