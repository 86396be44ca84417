package reference

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

// source is the parsed code of one package, without its tests.
type source struct {
	positions *token.FileSet
	files     []*ast.File
}

// parse reads the package in a directory, which is relative to the root.
func parse(t *testing.T, dir string) source {
	names, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
	require.NoError(t, err)
	s := source{positions: token.NewFileSet()}
	for _, name := range names {
		if !strings.HasSuffix(name, "_test.go") {
			file, err := parser.ParseFile(s.positions, name, nil, parser.ParseComments|parser.SkipObjectResolution)
			require.NoError(t, err)
			s.files = append(s.files, file)
		}
	}
	require.NotEmpty(t, s.files, "%s has no Go files", dir)
	return s
}

// find returns all nodes of one type below the roots, in the order of the source.
func find[N, R ast.Node](roots ...R) (found []N) {
	for _, r := range roots {
		for node := range ast.Preorder(r) {
			if n, ok := node.(N); ok {
				found = append(found, n)
			}
		}
	}
	return found
}

// commentAbove returns the comment that ends on the line above a node, as one line.
func (s source) commentAbove(node ast.Node) string {
	at := s.positions.Position(node.Pos())
	for _, file := range s.files {
		for _, c := range file.Comments {
			if end := s.positions.Position(c.End()); end.Filename == at.Filename && end.Line == at.Line-1 {
				return firstParagraph(c)
			}
		}
	}
	return ""
}

// firstParagraph returns the first paragraph of a comment, which may be nil, as one line.
func firstParagraph(c *ast.CommentGroup) string {
	text, _, _ := strings.Cut(c.Text(), "\n\n")
	return strings.Join(strings.Fields(text), " ")
}

// literal returns the value of a string literal, and "" for any other expression.
func literal(e ast.Expr) (text string) {
	if l, ok := e.(*ast.BasicLit); ok && l.Kind == token.STRING {
		text, _ = strconv.Unquote(l.Value) // the parser has accepted it
	}
	return text
}

// stringsOf returns the strings in the value of a variable or constant.
func (s source) stringsOf(t *testing.T, name string) (list []string) {
	for _, spec := range find[*ast.ValueSpec](s.files...) {
		if spec.Names[0].Name != name || len(spec.Values) != 1 {
			continue
		}
		elements := spec.Values
		if composite, ok := elements[0].(*ast.CompositeLit); ok {
			elements = composite.Elts
		}
		for _, e := range elements {
			if constant, ok := e.(*ast.Ident); ok {
				list = append(list, s.stringsOf(t, constant.Name)...)
			} else {
				list = append(list, literal(e))
			}
		}
	}
	require.NotEmpty(t, list, "package %s no longer declares %s", s.files[0].Name, name)
	return list
}

func capitalize(text string) string {
	runes := []rune(text)
	if len(runes) > 0 {
		runes[0] = unicode.ToUpper(runes[0])
	}
	return string(runes)
}
