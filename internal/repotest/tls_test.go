package repotest_test

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// A server without the limits of package tlslimit holds hundreds of kilobytes for each connection of a stranger.
func TestTLSServers_AreLimited(t *testing.T) {
	t.Parallel()
	unlimited := []string{"tls.Server", "tls.NewListener", "tls.Listen"}
	for _, s := range sources(t) {
		if s.test || strings.HasPrefix(s.name, "internal/tlslimit/") {
			continue
		}
		for n := range ast.Preorder(s.code) {
			selector, ok := n.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			name := types.ExprString(selector)
			if slices.Contains(unlimited, name) || strings.HasSuffix(name, "ServeTLS") {
				t.Errorf("%s uses %s; use package tlslimit", s.name, name)
			}
		}
	}
}
