package repotest_test

import (
	"go/ast"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

// schedulerState is the only exception. It describes Go's scheduler, which the nodes of a process do share (ADR 196).
const schedulerState = "internal/fairqueue/contention.go processContention"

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
				if s.name+" "+name == schedulerState {
					continue
				}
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
