package layout

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// limit is the largest size of a package. A larger one probably holds more than one idea.
var limit = size{lines: 4000, methods: 80}

// ceilings lists the packages that exceed the limit. They may not grow further: move a part of
// such a package below internal/, and lower its ceiling.
var ceilings = map[string]size{
	"engine/badgerdb":   {lines: 5400, methods: 80},
	"kv/client":         {lines: 5500, methods: 80},
	"kv/server":         {lines: 4200, methods: 80},
	"raftstore":         {lines: 5700, methods: 80},
	"raftstore/peer":    {lines: 5300, methods: 80},
	"scheduler/cluster": {lines: 4000, methods: 93},
	"tests/sim/stores":  {lines: 5500, methods: 80},
}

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

func (s size) exceeds(other size) bool { return s.lines > other.lines || s.methods > other.methods }

// checkSizes finds the packages that are too large, and the ceilings that are no longer needed.
func checkSizes(sizes, ceilings map[string]size) (findings []string) {
	for _, pkg := range slices.Sorted(maps.Keys(sizes)) {
		if most := cmp.Or(ceilings[pkg], limit); sizes[pkg].exceeds(most) {
			findings = append(findings, fmt.Sprintf("%s has %v, and may have %v; split it by responsibility", pkg, sizes[pkg], most))
		}
	}
	for _, pkg := range slices.Sorted(maps.Keys(ceilings)) {
		if !sizes[pkg].exceeds(limit) {
			findings = append(findings, fmt.Sprintf("%s is within the limit; remove its ceiling", pkg))
		}
	}
	return findings
}
