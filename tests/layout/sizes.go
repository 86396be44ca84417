package layout

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"strings"
)

// A package above a soft limit probably holds more than one idea. `make layout` names it, and
// does not fail.
const (
	softLines   = 4000
	softMethods = 80
)

// size measures a package without its tests.
type size struct {
	lines   int
	methods int // exported methods of exported types
}

func (s size) add(fset *token.FileSet, file *ast.File) size {
	s.lines += fset.File(file.Pos()).LineCount()
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if ok && f.Recv != nil && f.Name.IsExported() && ast.IsExported(strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")) {
			s.methods++
		}
	}
	return s
}

func (s size) String() string {
	text := fmt.Sprintf("%5d lines, %3d exported methods", s.lines, s.methods)
	if s.lines > softLines {
		text += fmt.Sprintf("; above the soft limit of %d lines", softLines)
	}
	if s.methods > softMethods {
		text += fmt.Sprintf("; above the soft limit of %d methods", softMethods)
	}
	return text
}
