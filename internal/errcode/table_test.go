package errcode

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// constants returns the values of the string constants in table.go, by their names.
func constants(t *testing.T) map[string]string {
	file, err := parser.ParseFile(token.NewFileSet(), "table.go", nil, 0)
	require.NoError(t, err)
	values := make(map[string]string)
	for node := range ast.Preorder(file) {
		if spec, ok := node.(*ast.ValueSpec); ok {
			if literal, ok := spec.Values[0].(*ast.BasicLit); ok && literal.Kind == token.STRING {
				values[spec.Names[0].Name], err = strconv.Unquote(literal.Value)
				require.NoError(t, err)
			}
		}
	}
	return values
}

func TestEachCodeHasOneEntry(t *testing.T) {
	var declared, listed []string
	for _, code := range constants(t) {
		require.NotContains(t, declared, code)
		declared = append(declared, code)
	}
	for _, entry := range Table {
		require.Regexp(t, `^[a-z]+(_[a-z]+)*$`, entry.Code)
		require.NotEqual(t, ExitOK, entry.Exit, entry.Code)
		require.NotEmpty(t, entry.Meaning, entry.Code)
		require.NotEmpty(t, entry.Action, entry.Code)
		listed = append(listed, entry.Code)
	}
	require.ElementsMatch(t, declared, listed)
	require.Equal(t, Failed, listed[len(listed)-1])
}

// A client derives the code from the status, and a server derives the header in the same way.
func TestAStatusLeadsBackToItsCode(t *testing.T) {
	for _, entry := range Table {
		if entry.Status != 0 && entry.Code != NoRoute {
			require.Equal(t, entry.Code, FromHTTPStatus(HTTPStatus(New(entry.Code, "text"))))
		}
	}
}

// strayCodes returns the places where a Code method returns, or New receives, anything but one of
// the constants, or the result of one of this package's From functions or of another Code method.
func strayCodes(t *testing.T, name string, source []byte, constants map[string]string) (places []string) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, name, source, 0)
	require.NoError(t, err)
	ours := func(e ast.Expr) string {
		if sel, ok := e.(*ast.SelectorExpr); ok {
			if pkg, ok := sel.X.(*ast.Ident); ok && pkg.Name == "errcode" {
				return sel.Sel.Name
			}
		}
		return ""
	}
	isCodeMethod := func(e ast.Expr) bool {
		sel, ok := e.(*ast.SelectorExpr)
		return ok && sel.Sel.Name == "Code"
	}
	check := func(at ast.Node, code []ast.Expr) {
		if len(code) > 0 {
			call, isCall := code[0].(*ast.CallExpr)
			if constants[ours(code[0])] != "" || isCall && (strings.HasPrefix(ours(call.Fun), "From") || isCodeMethod(call.Fun)) {
				return
			}
		}
		places = append(places, fset.Position(at.Pos()).String())
	}
	for node := range ast.Preorder(file) {
		if call, ok := node.(*ast.CallExpr); ok && ours(call.Fun) == "New" {
			check(call, call.Args)
		}
		if method, ok := node.(*ast.FuncDecl); ok && method.Recv != nil && method.Name.Name == "Code" {
			for node := range ast.Preorder(method.Body) {
				if result, ok := node.(*ast.ReturnStmt); ok {
					check(result, result.Results)
				}
			}
		}
	}
	return places
}

func TestEveryCodeInTheSourceIsInTheTable(t *testing.T) {
	tree, known, checked := os.DirFS("../.."), constants(t), 0
	require.NoError(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (name[0] == '.' || slices.Contains([]string{"tests", "internal/errcode"}, name)):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if bytes.Contains(source, []byte(") Code() ")) || bytes.Contains(source, []byte("errcode.New(")) {
			checked++
			require.Empty(t, strayCodes(t, name, source, known), "use a constant of package errcode")
		}
		return err
	}))
	require.Greater(t, checked, 10)
}

func TestStrayCodesAreFound(t *testing.T) {
	known := constants(t)
	for source, strays := range map[string]int{
		`func (e *E) Code() string { return errcode.NotFound }`:                        0,
		`func (e *E) Code() string { return errcode.FromStoreText(e.why) }`:            0,
		`func (e *E) Code() string { return e.cause.Code() }`:                          0,
		`func (e *E) Code() string { return "not_found" }`:                             1,
		`func (e *E) Code() string { return errcode.Header }`:                          1,
		`func (e *E) Code() string { if e.a { return e.code }; return errcode.Usage }`: 1,
		`func (e *E) Code() (code string) { return }`:                                  1,
		`var a, b = errcode.New(errcode.Usage, "a"), errcode.New("new", "b")`:          1,
	} {
		require.Len(t, strayCodes(t, "a.go", []byte("package a\n"+source), known), strays, source)
	}
}

func TestACodeOfALaterReleaseIsAFailure(t *testing.T) {
	require.Equal(t, TooOld, FromServer(TooOld))
	require.Equal(t, Failed, FromServer("not_invented_yet"))
}
