package securitytest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Routes returns the patterns with which the packages in dirs register HTTP handlers, as their
// source has them. Each must begin with a method.
func Routes(t *testing.T, dirs ...string) (patterns []string) {
	t.Helper()
	for _, dir := range dirs {
		patterns = append(patterns, routesIn(t, dir)...)
	}
	require.NotEmpty(t, patterns)
	return patterns
}

func routesIn(t *testing.T, dir string) (patterns []string) {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, e.Name()), nil, 0)
		require.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			for _, argument := range call.Args {
				_, put := argument.(*ast.BinaryExpr)
				require.False(t, put && handles(call), "%s puts a pattern together, which is not seen here: write it out", e.Name())
				text, ok := argument.(*ast.BasicLit)
				if !ok || text.Kind != token.STRING {
					continue
				}
				pattern, err := strconv.Unquote(text.Value)
				require.NoError(t, err)
				if handles(call) {
					require.Regexp(t, "^[A-Z]+ /", pattern, "a route without a method takes every one")
				}
				if method, path, ok := strings.Cut(pattern, " "); ok && strings.HasPrefix(path, "/") && method == strings.ToUpper(method) {
					patterns = append(patterns, pattern)
				}
			}
			return true
		})
	}
	require.NotEmpty(t, patterns)
	return patterns
}

func handles(call *ast.CallExpr) bool {
	f, ok := call.Fun.(*ast.SelectorExpr)
	return ok && (f.Sel.Name == "Handle" || f.Sel.Name == "HandleFunc")
}
