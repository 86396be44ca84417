package api

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/tools/go/packages"
)

// pinned lists the internal packages whose types can be reached from released signatures. Those
// types can neither move nor lose an exported field or method. Do not add to this list.
var pinned = []string{
	"internal/caller", "internal/pb/closedpb", "kv/closedtime", "internal/pb/figurespb",
	"internal/pb/inspectpb", "internal/keyspace", "internal/phase", "raftstore/raftframe",
	"internal/transferwire", "internal/pb/waitpb",
	"kv/internal/figures", "kv/internal/gate", "kv/internal/lockwait", "kv/internal/slowlog",
	"scheduler/internal/access", "scheduler/internal/catalog",
	"scheduler/internal/catalog/lifecycle", "scheduler/internal/figures", "scheduler/internal/heat",
	"scheduler/internal/keybrowser", "scheduler/internal/plan", "scheduler/internal/planner",
	"scheduler/internal/storecall", "scheduler/internal/storequery", "scheduler/internal/topology",
	"scheduler/internal/transfer",
}

func TestNoMoreInternalTypesAreExported(t *testing.T) {
	requireRelease(t)

	public := slices.DeleteFunc(strings.Fields(run(t, root, "go", "list", "./...")), func(path string) bool {
		return isInternal(path) || notPromised.MatchString("package "+path)
	})
	loaded, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes, Dir: root}, public...)
	require.NoError(t, err)

	e := newExposure()
	for _, p := range loaded {
		require.Empty(t, p.Errors)
		e.addPackage(p.Types)
	}
	for name, through := range e.internal {
		if !slices.Contains(pinned, name) {
			t.Errorf("%s exposes a type of %s; assemble the feature in an internal package instead", through, name)
		}
	}
	for _, name := range pinned {
		require.Contains(t, e.internal, name, "the package is no longer pinned; remove it from the list")
	}
}

func TestPlantedInternalTypesAreFound(t *testing.T) {
	for declarations, exposed := range map[string]bool{
		"type Options struct{ Hook func() map[int][]*in.T }":    true,
		"type s struct{ *in.T }; func New() *s":                 true,
		"type s struct{}; func (s) M(in.T); type S struct{ s }": true,
		"type I interface{ M(chan in.T) }":                      true,
		"type List[E any] struct{}; var V List[in.T]":           true,
		"type T = in.T": true,
		"type S struct{ t in.T }; func (S) m(in.T); func f(in.T)": false,
	} {
		inner := typeCheck(t, module+"/internal/in", "package in; type T struct{}", nil)
		e := newExposure()
		e.addPackage(typeCheck(t, module+"/kv", `package kv; import "in"; `+declarations, inner))
		require.Equal(t, exposed, len(e.internal) > 0, declarations)
	}
}

// An exposure follows exported names to all types that a program can reach through them.
type exposure struct {
	internal map[string]string // by internal package, an exported name that leads to it
	seen     map[types.Type]bool
	name     string // the exported name that is being followed
}

func newExposure() *exposure {
	return &exposure{internal: map[string]string{}, seen: map[types.Type]bool{}}
}

func (e *exposure) addPackage(p *types.Package) {
	for _, name := range p.Scope().Names() {
		e.name = p.Path() + "." + name
		e.addObject(p.Scope().Lookup(name))
	}
}

func (e *exposure) addObject(o types.Object) {
	field, isField := o.(*types.Var)
	if o.Exported() || isField && field.Embedded() {
		e.addType(o.Type())
	}
}

func (e *exposure) addType(t types.Type) {
	if e.seen[t] {
		return
	}
	e.seen[t] = true

	switch t := types.Unalias(t).(type) {
	case *types.Named:
		e.addNamed(t)
	case *types.Struct:
		for field := range t.Fields() {
			e.addObject(field)
		}
	case *types.Interface:
		for method := range t.Methods() {
			e.addObject(method)
		}
	case *types.Signature:
		e.addType(t.Params())
		e.addType(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			e.addType(v.Type())
		}
	case *types.Map:
		e.addType(t.Key())
		e.addType(t.Elem())
	case interface{ Elem() types.Type }: // pointers, slices, arrays and channels
		e.addType(t.Elem())
	}
}

func (e *exposure) addNamed(t *types.Named) {
	if p := t.Obj().Pkg(); p != nil && isInternal(p.Path()) {
		e.internal[strings.TrimPrefix(p.Path(), module+"/")] = e.name
	}

	for argument := range t.TypeArgs().Types() {
		e.addType(argument)
	}
	for method := range t.Methods() {
		e.addObject(method)
	}
	e.addType(t.Underlying())
}

func isInternal(path string) bool {
	return strings.HasPrefix(path, module+"/") && strings.Contains(path, "/internal/")
}

// typeCheck returns the package of one source file, which may import one other package.
func typeCheck(t *testing.T, path, source string, imported *types.Package) *types.Package {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "planted.go", source, 0)
	require.NoError(t, err)

	config := types.Config{Importer: onePackage{imported}, IgnoreFuncBodies: true}
	p, err := config.Check(path, files, []*ast.File{file}, nil)
	require.NoError(t, err)
	return p
}

type onePackage struct{ p *types.Package }

func (o onePackage) Import(string) (*types.Package, error) { return o.p, nil }
