package fsm_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A reader finds the handler of a command by searching for the command's name.
func TestHandlers_HaveTheirCommandsNames(t *testing.T) {
	t.Parallel()
	fset := token.NewFileSet()
	dispatched := map[string]bool{"NoOp": true, "Chunk": true} // NoOp has no handler; chunks are joined before dispatch
	for _, dispatcher := range parseDispatchers(t, fset) {
		for node := range ast.Preorder(dispatcher) {
			commands, body := commandBranch(node)
			for _, command := range commands {
				dispatched[command] = true
				want := strings.ToLower(command[:1]) + command[1:]
				if got := firstCalledMethod(body); got != want && got != command {
					t.Errorf("%s: %s is handled by %q, want %q", fset.Position(node.Pos()), command, got, want)
				}
			}
		}
	}
	for _, kind := range commandKinds() {
		if name := string(kind.Message().Name()); !dispatched[name] {
			t.Errorf("no function named dispatch or Apply handles %s", name)
		}
	}
}

// parseDispatchers returns the functions named dispatch or Apply in this package and its internal packages.
func parseDispatchers(t *testing.T, fset *token.FileSet) []*ast.FuncDecl {
	t.Helper()
	var dispatchers []*ast.FuncDecl
	for _, pattern := range []string{"*.go", "internal/*/*.go"} {
		paths, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		paths = slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") })
		for _, path := range paths {
			file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, decl := range file.Decls {
				if f, ok := decl.(*ast.FuncDecl); ok && (f.Name.Name == "dispatch" || f.Name.Name == "Apply") {
					dispatchers = append(dispatchers, f)
				}
			}
		}
	}
	return dispatchers
}

// commandBranch returns the commands that a case clause, or an if with a type assertion, selects, and its body.
func commandBranch(node ast.Node) (commands []string, body []ast.Stmt) {
	var selected []ast.Expr
	switch node := node.(type) {
	case *ast.CaseClause:
		selected, body = node.List, node.Body
	case *ast.IfStmt:
		if assignment, ok := node.Init.(*ast.AssignStmt); ok {
			if assertion, ok := assignment.Rhs[0].(*ast.TypeAssertExpr); ok {
				selected, body = []ast.Expr{assertion.Type}, node.Body.List
			}
		}
	}
	for _, expr := range selected {
		if command, ok := strings.CutPrefix(types.ExprString(expr), "*fsmpb.Command_"); ok {
			commands = append(commands, command)
		}
	}
	return commands, body
}

// firstCalledMethod returns "" if body calls no method.
func firstCalledMethod(body []ast.Stmt) string {
	for node := range ast.Preorder(&ast.BlockStmt{List: body}) {
		if call, ok := node.(*ast.CallExpr); ok {
			if method, ok := call.Fun.(*ast.SelectorExpr); ok {
				return method.Sel.Name
			}
		}
	}
	return ""
}
