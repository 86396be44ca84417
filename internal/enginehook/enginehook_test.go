package enginehook_test

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/enginehook"
)

type hooks = enginehook.Hooks[*engine.Batch, engine.CF]

// optional lists the optional interfaces of an engine.
var optional = []reflect.Type{
	reflect.TypeFor[engine.Compactor](),
	reflect.TypeFor[engine.RangeDiscarder](),
	reflect.TypeFor[engine.RangeIngester](),
}

// unrelated lists the other exported interfaces of package engine.
var unrelated = []string{"BoundsSetter", "Engine", "Follower", "Iterator", "Snapshot"}

// recorder is an engine with all optional interfaces. It logs their calls, and returns err.
type recorder struct {
	engine.Engine
	log []string
	err error
}

func (r *recorder) logf(format string, args ...any) error {
	r.log = append(r.log, fmt.Sprintf(format, args...))
	return r.err
}

func (r *recorder) Compact(context.Context) error { return r.logf("compact") }

func (r *recorder) Write(b *engine.Batch) (uint64, error) { return 7, r.logf("write %d", b.Len()) }

func (r *recorder) DeleteRange(_ engine.CF, from, to []byte) (uint64, error) {
	return 7, r.logf("delete %s-%s", from, to)
}

func (r *recorder) DiscardRange(_ engine.CF, from, to []byte) error {
	return r.logf("discard %s-%s", from, to)
}

func (r *recorder) IngestRange(_ context.Context, _ engine.CF, from, to []byte,
	next func() (key, value []byte, err error),
) (uint64, error) {
	key, _, _ := next()
	return 7, r.logf("ingest %s into %s-%s", key, from, to)
}

// declaredInterfaces returns the exported interfaces in the source of package engine.
func declaredInterfaces(t *testing.T) (names []string) {
	paths, err := filepath.Glob("../../engine/*.go")
	require.NoError(t, err)

	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		require.NoError(t, err)

		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.IsExported() {
				if _, ok := spec.Type.(*ast.InterfaceType); ok {
					names = append(names, spec.Name.Name)
				}
			}
		}
	}
	return names
}

func TestEveryOptionalInterfaceIsForwarded(t *testing.T) {
	wrapper := reflect.TypeOf(enginehook.Wrap(new(recorder), hooks{}))
	known := slices.Clone(unrelated)
	for _, o := range optional {
		require.True(t, wrapper.Implements(o), "Wrap does not forward %v, or recorder lacks it", o)
		known = append(known, o.Name())
	}

	require.ElementsMatch(t, known, declaredInterfaces(t),
		"add a new interface to optional and to Wrap, or to unrelated if no Engine implements it")
}

func TestWrapperOffersOnlyWhatTheEngineHas(t *testing.T) {
	type (
		plain     struct{ engine.Engine }
		ingesting struct {
			engine.Engine
			engine.RangeIngester
		}
		discarding struct {
			engine.Engine
			engine.RangeDiscarder
		}
	)
	offers := func(e engine.Engine) []bool {
		_, ingests := e.(engine.RangeIngester)
		_, discards := e.(engine.RangeDiscarder)
		return []bool{ingests, discards}
	}

	for _, e := range []engine.Engine{plain{}, ingesting{}, discarding{}} {
		wrapper := enginehook.Wrap(e, hooks{})
		require.Equal(t, offers(e), offers(wrapper), "%T", e)
		require.Equal(t, errors.ErrUnsupported, engine.Compact(t.Context(), wrapper))
	}
}

// callAll calls each method that Wrap implements, and checks the results.
func callAll(t *testing.T, e engine.Engine, want error) {
	check := func(seq uint64, err error) {
		require.Equal(t, uint64(7), seq)
		require.Equal(t, want, err)
	}
	from, to := []byte("a"), []byte("z")
	next := func() (key, value []byte, err error) { return []byte("k"), nil, nil }

	check(e.Write(new(engine.Batch)))
	check(e.DeleteRange(engine.Raw, from, to))
	require.Equal(t, want, e.(engine.RangeDiscarder).DiscardRange(engine.Raw, from, to))
	check(e.(engine.RangeIngester).IngestRange(t.Context(), engine.Raw, from, to, next))
	require.Equal(t, want, engine.Compact(t.Context(), e))
}

func TestOrderOfHooks(t *testing.T) {
	r := new(recorder)
	e := enginehook.Wrap(r, hooks{
		BeforeWrite: func(*engine.Batch) *engine.Batch {
			var other engine.Batch
			other.Put(engine.Raw, []byte("k"), nil)
			return &other
		},
		AfterWrite:      func(b *engine.Batch) { _ = r.logf("written %d", b.Len()) },
		BeforeRange:     func(_ engine.CF, from, to []byte) { _ = r.logf("before %s-%s", from, to) },
		BeforeIngestRow: func(_ engine.CF, key []byte) { _ = r.logf("row %s", key) },
		AfterIngest:     func(_ engine.CF, from, to []byte) { _ = r.logf("ingested %s-%s", from, to) },
		AfterRange: func(_ engine.CF, from, to []byte, err error) error {
			_ = r.logf("after %s-%s", from, to)
			return err
		},
	})
	want := []string{
		"write 1", "written 1",
		"before a-z", "delete a-z", "after a-z",
		"before a-z", "discard a-z", "after a-z",
		"before a-z", "row k", "ingest k into a-z", "ingested a-z", "after a-z",
		"compact",
	}
	callAll(t, e, nil)
	require.Equal(t, want, r.log)

	r.log, r.err = nil, io.ErrShortWrite
	callAll(t, e, r.err)
	require.Equal(t, slices.Delete(want, 1, 2), r.log, "a failure skips only AfterWrite")
}

func TestHooksMayBeNil(t *testing.T) {
	for _, err := range []error{nil, io.ErrShortWrite} {
		callAll(t, enginehook.Wrap(&recorder{err: err}, hooks{}), err)
	}
}

// sink is an engine that ignores batches.
type sink struct{ engine.Engine }

func (sink) Write(*engine.Batch) (uint64, error) { return 0, nil }

func TestWriteDoesNotAllocate(t *testing.T) {
	e := enginehook.Wrap(sink{}, hooks{
		BeforeWrite: func(b *engine.Batch) *engine.Batch { return b },
		AfterWrite:  func(*engine.Batch) {},
	})
	b := new(engine.Batch)
	require.Zero(t, testing.AllocsPerRun(100, func() { _, _ = e.Write(b) }))
}
