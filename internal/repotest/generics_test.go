package repotest_test

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// A package that uses a type compiles the methods of all generic types that it can reach from there, also through
// unexported fields and methods. For the containers of fsm, that takes longer than most packages' own code.
func TestFSM_HidesGenericContainers(t *testing.T) {
	t.Parallel()
	scope := importCompiled(t, module+"/fsm").Scope()
	w := typeWalker{t: t, seen: map[types.Type]bool{}}
	for _, name := range scope.Names() {
		if token.IsExported(name) {
			w.walk(scope.Lookup(name).Type(), name)
		}
	}
	if len(w.seen) < 100 {
		t.Errorf("the API of fsm has only %d types", len(w.seen))
	}
}

// importCompiled returns a package as the compiler presents it to importers.
func importCompiled(t *testing.T, path string) *types.Package {
	t.Helper()
	file, err := exec.CommandContext(t.Context(), "go", "list", "-export", "-f", "{{.Export}}", path).Output()
	if err != nil {
		t.Fatalf("go list %s: %v", path, err)
	}
	open := func(string) (io.ReadCloser, error) { return os.Open(strings.TrimSpace(string(file))) }
	imported, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
	if err != nil {
		t.Fatal(err)
	}
	return imported
}

// typeWalker reports the generic types with methods that are reachable from a type, except the standard library's.
type typeWalker struct {
	t    *testing.T
	seen map[types.Type]bool
}

func (w typeWalker) walk(typ types.Type, path string) {
	typ = types.Unalias(typ)
	if w.seen[typ] {
		return
	}
	w.seen[typ] = true
	switch typ := typ.(type) {
	case *types.Named:
		w.walkNamed(typ, path)
	case *types.Struct:
		for field := range typ.Fields() {
			w.walk(field.Type(), path+"."+field.Name())
		}
	case *types.Interface:
		for method := range typ.Methods() {
			w.walk(method.Type(), path+"."+method.Name())
		}
	case *types.Signature:
		w.walk(typ.Params(), path)
		w.walk(typ.Results(), path)
	case *types.Tuple:
		for variable := range typ.Variables() {
			w.walk(variable.Type(), path)
		}
	case *types.Map:
		w.walk(typ.Key(), path)
		w.walk(typ.Elem(), path)
	case interface{ Elem() types.Type }:
		w.walk(typ.Elem(), path)
	}
}

func (w typeWalker) walkNamed(typ *types.Named, path string) {
	for argument := range typ.TypeArgs().Types() {
		w.walk(argument, path)
	}
	if from := typ.Obj().Pkg(); from == nil || !strings.Contains(from.Path(), ".") {
		return
	}
	if typ.TypeArgs().Len() > 0 && typ.NumMethods() > 0 {
		w.t.Errorf("fsm.%s exposes the generic type %s: hide it as Machine hides its state", path, typ.Obj().Name())
		return
	}
	w.walk(typ.Underlying(), path)
	for method := range typ.Methods() {
		w.walk(method.Type(), path+"."+method.Name())
	}
}
