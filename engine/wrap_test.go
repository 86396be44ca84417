package engine_test

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

// recorder is an engine that logs the calls that change it, and returns err.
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

// Wrap embeds the engine, so a new method that changes rows would bypass the hooks unnoticed.
func TestWrapKnowsEveryMethod(t *testing.T) {
	hooked := []string{"DeleteRange", "DiscardRange", "IngestRange", "Write"}
	changeNoRows := []string{"Close", "Compact", "Debt", "DurableSeq", "Flush", "LastSeq", "Limits", "Snapshot", "Stats"}

	var methods []string
	for m := range reflect.TypeFor[engine.Engine]().Methods() {
		methods = append(methods, m.Name)
	}
	require.ElementsMatch(t, slices.Concat(hooked, changeNoRows), methods)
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
	require.Equal(t, want, e.DiscardRange(engine.Raw, from, to))
	check(e.IngestRange(t.Context(), engine.Raw, from, to, next))
	require.Equal(t, want, e.Compact(t.Context()))
}

func TestOrderOfHooks(t *testing.T) {
	r := new(recorder)
	e := engine.Wrap(r, engine.Hooks{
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
		callAll(t, engine.Wrap(&recorder{err: err}, engine.Hooks{}), err)
	}
}

// sink is an engine that ignores batches.
type sink struct{ engine.Engine }

func (sink) Write(*engine.Batch) (uint64, error) { return 0, nil }

func TestWriteDoesNotAllocate(t *testing.T) {
	e := engine.Wrap(sink{}, engine.Hooks{
		BeforeWrite: func(b *engine.Batch) *engine.Batch { return b },
		AfterWrite:  func(*engine.Batch) {},
	})
	b := new(engine.Batch)
	require.Zero(t, testing.AllocsPerRun(100, func() { _, _ = e.Write(b) }))
}
