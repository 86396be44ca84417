package snap_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/snap"
)

// markKey is where a test's install keeps its progress, as a store would in the
// region's state.
var markKey = []byte("installing")

func mark(b *engine.Batch, progress int64) {
	b.Put(engine.Local, markKey, binary.BigEndian.AppendUint64(nil, uint64(progress)))
}

func marked(t testing.TB, e engine.Engine) int64 {
	t.Helper()
	view := e.Snapshot()
	defer view.Close()
	v, found, err := view.Get(engine.Local, markKey)
	require.NoError(t, err)
	if !found {
		return 0
	}
	return int64(binary.BigEndian.Uint64(v))
}

// tabled is an engine that takes tables. It cuts an ingestion off after cutAfter
// rows, if that is set.
type tabled struct {
	*memdb.Engine
	calls    int
	cutAfter int
}

func (e *tabled) Limits() engine.Limits {
	l := e.Engine.Limits()
	l.CanIngest = true
	return l
}

func (e *tabled) IngestRange(_ context.Context, cf engine.CF, from, to []byte,
	next func() ([]byte, []byte, error),
) (uint64, error) {
	e.calls++
	if _, err := e.DeleteRange(cf, from, to); err != nil {
		return 0, err
	}
	for {
		k, v, err := next()
		if errors.Is(err, io.EOF) {
			return e.LastSeq(), nil
		}
		if err != nil {
			return 0, err
		}
		if _, err := e.Write(put(cf, string(k), string(v))); err != nil {
			return 0, err
		}
		if e.cutAfter--; e.cutAfter == 0 {
			return 0, errCut
		}
	}
}

// smallBatches make an install take many steps.
func smallBatches(flushBytes int) memdb.Options {
	return memdb.Options{FlushBytes: flushBytes, Limits: engine.Limits{BatchBytes: 3000, BatchOps: 40, KeyBytes: 1000}}
}

// An install that is cut off at any write of the engine, with any part of what was
// not durable lost, is finished by calling it again: from the beginning, or from
// the mark that came back. Method: fail the n-th write, crash, and go on; the
// region has other rows before, and a wider one is cleared.
func TestInstallSurvivesACrashAtEveryWrite(t *testing.T) {
	testlength.SkipIfShort(t)
	r := seeded(t)
	from := memdb.New(memdb.Options{})
	want := fill(t, from, r, 600, 400) // frames of 64 KiB: some are begun twice
	m, _ := manager(t, 1)
	h := build(t, m, from, key)
	clear := []engine.Range{{CF: engine.Raw, From: []byte("a"), To: []byte("z")}}

	for _, withMark := range []bool{false, true} {
		for _, flushBytes := range []int{1, 20_000, -1} {
			t.Run(fmt.Sprint("mark ", withMark, ", flush ", flushBytes), func(t *testing.T) {
				install := func(e engine.Engine) error {
					in := snap.Install{Engine: e, Clear: clear}
					if withMark {
						in.Mark, in.Resume = mark, marked(t, e)
					}
					_, err := m.Ingest(t.Context(), h, in)
					return err
				}
				resumed := 0
				for nth := 1; ; nth++ {
					e := memdb.New(smallBatches(flushBytes))
					fill(t, e, rand.New(rand.NewPCG(7, 7)), 30, 20)
					require.NoError(t, e.Flush(t.Context()))
					e.FailWrite(nth, errCut)
					err := install(e)
					if err == nil {
						require.Greater(t, nth, 10)
						require.Equal(t, want, content(t, e))
						break
					}
					require.ErrorIs(t, err, errCut)
					back := e.Crash(r)
					if at := marked(t, back); at > 0 {
						resumed++
						require.LessOrEqual(t, at, h.Manifest().Bytes)
					}
					require.NoError(t, install(back))
					require.Equal(t, want, content(t, back), "write %d", nth)
					outside := outsideOf(t, back)
					require.NotContains(t, outside, "rawa") // the wider region
					require.NotContains(t, outside, "rawy")
					require.Contains(t, outside, "writeta")
				}
				require.Equal(t, withMark, resumed > 0)
			})
		}
	}
}

// The same where the engine takes tables; and an install that was begun with
// batches goes on with tables, and the other way round.
func TestInstallByTables(t *testing.T) {
	r := seeded(t)
	from := memdb.New(memdb.Options{})
	want := fill(t, from, r, 600, 400)
	m, _ := manager(t, 1)
	h := build(t, m, from, key)
	rowsOf := int(h.Manifest().Rows())
	prepared := func() *memdb.Engine {
		e := memdb.New(smallBatches(-1))
		fill(t, e, rand.New(rand.NewPCG(7, 7)), 30, 20)
		require.NoError(t, e.Flush(t.Context()))
		return e
	}
	install := func(e engine.Engine) error {
		_, err := m.Ingest(t.Context(), h, snap.Install{Engine: e, Mark: mark, Resume: marked(t, e)})
		return err
	}

	whole := &tabled{Engine: prepared()}
	require.NoError(t, install(whole))
	require.Equal(t, 4, whole.calls)
	require.Equal(t, want, content(t, whole))
	require.NoError(t, install(whole)) // nothing is left to do
	require.Equal(t, 4, whole.calls)

	for cut := 1; cut <= rowsOf; cut += 17 {
		e := &tabled{Engine: prepared(), cutAfter: cut}
		require.ErrorIs(t, install(e), errCut)
		back := e.Crash(r)
		next := []engine.Engine{&tabled{Engine: back}, back}[cut%2]
		require.NoError(t, install(next))
		require.Equal(t, want, content(t, next), "cut after %d rows", cut)
	}
	for nth := 1; ; nth++ {
		e := prepared()
		e.FailWrite(nth, errCut)
		if install(e) == nil {
			break
		}
		back := &tabled{Engine: e.Crash(r)}
		require.NoError(t, install(back))
		require.Equal(t, want, content(t, back), "write %d", nth)
	}
}

// An install ends with its context between two steps, and can go on.
func TestInstallIsCancelled(t *testing.T) {
	from := memdb.New(memdb.Options{})
	want := fill(t, from, seeded(t), 4000, 300)
	m, _ := manager(t, 1)
	h := build(t, m, from, key)
	e := memdb.New(smallBatches(0))
	for steps := 0; ; steps++ {
		ctx, cancel := context.WithCancelCause(t.Context())
		n := 0
		_, err := m.Ingest(ctx, h, snap.Install{Engine: e, Resume: marked(t, e), Mark: func(b *engine.Batch, progress int64) {
			mark(b, progress)
			if n++; n == 30 {
				cancel(errCut)
			}
		}})
		cancel(nil)
		if err == nil {
			require.Greater(t, steps, 3)
			break
		}
		require.ErrorIs(t, err, errCut)
	}
	require.Equal(t, want, content(t, e))
}

func TestInstallRefusesNonsense(t *testing.T) {
	m, _ := manager(t, 1)
	h := build(t, m, small(t), key)
	e := memdb.New(memdb.Options{})
	for _, resume := range []int64{-1, h.Manifest().Bytes + 1} {
		_, err := m.Ingest(t.Context(), h, snap.Install{Engine: e, Resume: resume})
		as[*snap.Mismatch](t, err)
	}
	for _, r := range []engine.Range{
		{CF: engine.Local}, {CF: 0}, {CF: 9}, {CF: engine.Raw, From: []byte("b"), To: []byte("a")},
	} {
		_, err := m.Ingest(t.Context(), h, snap.Install{Engine: e, Clear: []engine.Range{r}})
		require.Error(t, err)
	}
	require.Zero(t, e.LastSeq())
}

// Large ranges are cleared in steps, and what is outside stays.
func TestClearInSteps(t *testing.T) {
	e := memdb.New(memdb.Options{})
	var b engine.Batch
	for i := range 150_000 {
		b.Put(engine.Raw, fmt.Appendf(nil, "c%07d", i), nil)
		if b.Len() == 30_000 {
			_, err := e.Write(&b)
			require.NoError(t, err)
			b.Reset()
		}
	}
	_, err := e.Write(put(engine.Raw, "z", ""))
	require.NoError(t, err)
	m, _ := manager(t, 1)
	from := small(t)
	h := build(t, m, from, key)
	_, err = m.Ingest(t.Context(), h, snap.Install{Engine: e})
	require.NoError(t, err)
	require.Equal(t, content(t, from), content(t, e))
	require.Contains(t, outsideOf(t, e), "rawz")
}
