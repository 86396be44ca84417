package enginetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

// rowsOf yields n rows from 0000 on, whose slices do not live long.
func rowsOf(n int, value string) func() (key, value []byte, err error) {
	at, key, val := 0, make([]byte, 4), make([]byte, len(value))
	return func() ([]byte, []byte, error) {
		if at == n {
			return nil, nil, io.EOF
		}
		copy(key, fmt.Sprintf("%04d", at))
		copy(val, value)
		at++
		return key, val, nil
	}
}

func needIngestion(t *testing.T, e engine.Engine) {
	t.Helper()
	if !e.Limits().CanIngest {
		_, err := e.IngestRange(t.Context(), engine.Raw, nil, nil, rowsOf(1, "new"))
		require.ErrorIs(t, err, errors.ErrUnsupported)
		t.Skip("this engine takes batches only")
	}
}

func ingest(t *testing.T, e engine.Engine, cf engine.CF, from, to string, next func() (key, value []byte, err error)) uint64 {
	t.Helper()
	before := e.LastSeq()
	seq, err := e.IngestRange(context.Background(), cf, []byte(from), []byte(to), next)
	require.NoError(t, err)
	require.Equal(t, e.LastSeq(), seq)
	require.GreaterOrEqual(t, seq, before)
	return seq
}

func testIngest(t *testing.T, h Harness) {
	dir := t.TempDir()
	e := h.Open(t, dir)
	defer func() { require.NoError(t, e.Close()) }()
	needIngestion(t, e)
	manyRows(t, e, engine.Raw, 3000)
	manyRows(t, e, engine.Default, 10)
	s := e.Snapshot()
	it := s.Iterator(engine.Raw, engine.IterOptions{})
	require.True(t, it.First())

	for range 2 { // also when it has been done already
		seq := ingest(t, e, engine.Raw, "", "2000", rowsOf(1000, "new"))
		all := e.Snapshot()
		require.Equal(t, 2000, countRows(t, all, engine.Raw, engine.IterOptions{}), "1000 new rows, and the rows after the range")
		require.Equal(t, 10, countRows(t, all, engine.Default, engine.IterOptions{}))
		all.Close()
		requireValue(t, e, engine.Raw, "0999", "new")
		requireAbsent(t, e, engine.Raw, "1000")
		requireValue(t, e, engine.Raw, "2000", "v")
		flush(t, e)
		require.GreaterOrEqual(t, e.DurableSeq(), seq)
	}
	n := 1
	for it.Next() {
		n++
	}
	require.NoError(t, it.Close())
	require.Equal(t, 3000, n, "an iterator that was open")
	require.Equal(t, 3000, countRows(t, s, engine.Raw, engine.IterOptions{}), "a snapshot that was open")
	s.Close()

	put(t, e, engine.Raw, "0500", "later")
	requireValue(t, e, engine.Raw, "0500", "later")
	ingest(t, e, engine.Raw, "0100", "", rowsOf(0, "")) // nothing in the place of something
	all := e.Snapshot()
	require.Equal(t, 100, countRows(t, all, engine.Raw, engine.IterOptions{}))
	all.Close()
	ingest(t, e, engine.Lock, "", "", rowsOf(0, "")) // nothing in the place of nothing
	require.NoError(t, e.Close())
	e = h.Open(t, dir)
	all = e.Snapshot()
	require.Equal(t, 100, countRows(t, all, engine.Raw, engine.IterOptions{}))
	all.Close()
}

func testIngestThatEndsEarly(t *testing.T, h Harness) {
	e := h.open(t)
	needIngestion(t, e)
	manyRows(t, e, engine.Raw, 100)
	last := e.LastSeq()
	broken := errors.New("no more")
	for at := range 50 {
		rows, n := rowsOf(100, "new"), 0
		_, err := e.IngestRange(t.Context(), engine.Raw, nil, nil, func() ([]byte, []byte, error) {
			if n++; n > at {
				return nil, nil, broken
			}
			return rows()
		})
		require.ErrorIs(t, err, broken)
	}
	_, err := e.IngestRange(t.Context(), engine.Raw, []byte("0010"), []byte("0020"), rowsOf(100, "new"))
	require.ErrorContains(t, err, "outside")
	_, err = e.IngestRange(t.Context(), engine.CF(99), nil, nil, rowsOf(1, "new"))
	require.ErrorIs(t, err, engine.ErrUnknownCF)
	require.Equal(t, last, e.LastSeq())
	requireValue(t, e, engine.Raw, "0000", "v")
	put(t, e, engine.Raw, "0000", "usable")
	requireValue(t, e, engine.Raw, "0000", "usable")
}

// After a crash the rows are there only with everything that was written before
// them; those that were counted as durable are there.
func testIngestIsNoOvertaking(t *testing.T, h Harness) {
	for seed := range uint64(12) {
		dir := t.TempDir()
		e := h.Open(t, dir)
		needIngestion(t, e)
		manyRows(t, e, engine.Raw, 200)
		flush(t, e)
		put(t, e, engine.Local, "before", "1") // far from the range: nothing else makes it durable
		seq := ingest(t, e, engine.Raw, "", "", rowsOf(150, "new"))
		durable := seed%3 == 0
		if durable {
			flush(t, e)
			require.GreaterOrEqual(t, e.DurableSeq(), seq)
		}
		put(t, e, engine.Local, "after", "1")
		e = h.Crash(t, e, dir, seed)
		s := e.Snapshot()
		rows, err := pairs(s, engine.Raw, engine.IterOptions{})
		require.NoError(t, err)
		_, before, err := s.Get(engine.Local, []byte("before"))
		require.NoError(t, err)
		s.Close()
		if len(rows) == 150 {
			require.True(t, before, "seed %d: the rows came before an earlier batch", seed)
		}
		if durable {
			require.Len(t, rows, 150, "seed %d", seed)
		}
		ingest(t, e, engine.Raw, "", "", rowsOf(150, "new"))
		s = e.Snapshot()
		require.Equal(t, 150, countRows(t, s, engine.Raw, engine.IterOptions{}))
		s.Close()
		require.NoError(t, e.Close())
	}
}
