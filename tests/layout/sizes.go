package layout

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"strings"
)

// size measures a package without its tests and its generated code.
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
	return fmt.Sprintf("%d lines and %d exported methods", s.lines, s.methods)
}
