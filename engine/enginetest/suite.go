package enginetest

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

// Harness opens, crashes and breaks one kind of engine for the suite.
type Harness struct {
	// Checks is how many random histories are tried; 0 is rapid's own number. The flag
	// -rapid.checks takes precedence.
	Checks int

	// Open opens the engine in dir; an unknown dir is an empty engine.
	Open func(t testing.TB, dir string) engine.Engine

	// Crash simulates a power cut of e, which was opened on dir, and reopens it. The seed
	// decides any random choice.
	Crash func(t testing.TB, e engine.Engine, dir string, seed uint64) engine.Engine

	// Break makes the next Write fail as a failing disk would; nil if the engine
	// cannot be made to.
	Break func(t testing.TB, e engine.Engine)
}

// Run tests the engine against every promise of package engine.
func Run(t *testing.T, h Harness) {
	for _, c := range []struct {
		name string
		test func(*testing.T, Harness)
	}{
		{"an empty engine answers", testEmpty},
		{"a batch becomes visible whole, its last operation wins", testWrite},
		{"an empty value is a value", testEmptyValue},
		{"an empty batch has a sequence number", testEmptyBatch},
		{"keys are any bytes", testBinaryKeys},
		{"families are key spaces of their own", testFamilies},
		{"the engine keeps no slice of a batch", testKeepsNoSlice},
		{"an unknown family is refused", testUnknownFamily},
		{"a snapshot does not change", testSnapshotIsStable},
		{"iterators walk both ways within bounds", testIteratorWalks},
		{"iterators seek in their direction", testIteratorSeeks},
		{"the bounds of an iterator can be changed", testSetBounds},
		{"key-only iterators give the keys", testKeyOnly},
		{"an iteration can be stopped", testIteratorStops},
		{"long values come back whole", testLongValues},
		{"long values leave nothing behind", testLongValuesAreReplaced},
		{"limits: at them accepted, above them untouched", testLimits},
		{"a range is deleted, twice harmlessly", testDeleteRange},
		{"deleting a range does not disturb snapshots", testDeleteRangeUnderSnapshot},
		{"a range is replaced by tables", testIngest},
		{"an ingestion that ends early changes nothing", testIngestThatEndsEarly},
		{"an ingestion does not overtake batches", testIngestIsNoOvertaking},
		{"sequence numbers rise over restarts", testSequenceOverRestart},
		{"flush makes everything durable", testFlush},
		{"the durable sequence never falls", testDurableNeverFalls},
		{"a crash leaves a prefix", testCrashLeavesPrefix},
		{"readers never see half a batch", testConcurrentReaders},
		{"writers are serialised", testConcurrentWriters},
		{"close refuses while snapshots are open", testCloseWithSnapshots},
		{"a closed engine answers", testClosed},
		{"the first failure is final", testFailureIsFinal},
		{"random operations agree with a map", testModel},
	} {
		t.Run(c.name, func(t *testing.T) { c.test(t, h) })
	}
}

// open opens a fresh engine that is closed when the test ends.
func (h Harness) open(t *testing.T) engine.Engine {
	t.Helper()
	e := h.Open(t, t.TempDir())
	t.Cleanup(func() {
		if err := e.Close(); err != engine.ErrClosed {
			require.NoError(t, err)
		}
	})
	return e
}

func write(t testing.TB, e engine.Engine, b *engine.Batch) uint64 {
	t.Helper()
	before := e.LastSeq()
	seq, err := e.Write(b)
	require.NoError(t, err)
	require.Greater(t, seq, before)
	return seq
}

func put(t testing.TB, e engine.Engine, cf engine.CF, key, value string) uint64 {
	t.Helper()
	var b engine.Batch
	b.Put(cf, []byte(key), []byte(value))
	return write(t, e, &b)
}

func remove(t testing.TB, e engine.Engine, cf engine.CF, key string) uint64 {
	t.Helper()
	var b engine.Batch
	b.Delete(cf, []byte(key))
	return write(t, e, &b)
}

// requireValue reads key in a snapshot of its own.
func requireValue(t testing.TB, e engine.Engine, cf engine.CF, key, want string) {
	t.Helper()
	s := e.Snapshot()
	defer s.Close()
	got, found, err := s.Get(cf, []byte(key))
	require.NoError(t, err)
	require.True(t, found, "%s %q", cf, key)
	require.NotNil(t, got)
	require.Equal(t, want, string(got))
}

func requireAbsent(t testing.TB, e engine.Engine, cf engine.CF, key string) {
	t.Helper()
	s := e.Snapshot()
	defer s.Close()
	_, found, err := s.Get(cf, []byte(key))
	require.NoError(t, err)
	require.False(t, found, "%s %q", cf, key)
}

// pairs runs an iteration from First to its end.
func pairs(s engine.Snapshot, cf engine.CF, o engine.IterOptions) (got []string, err error) {
	it := s.Iterator(cf, o)
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			return nil, err
		}
		if n, err := it.ValueLen(); err != nil || n != len(value) {
			return nil, fmt.Errorf("a value of %d bytes is said to have %d: %w", len(value), n, err)
		}
		got = append(got, fmt.Sprintf("%s=%s", it.Key(), value))
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	return got, it.Close()
}

func requirePairs(t testing.TB, s engine.Snapshot, cf engine.CF, o engine.IterOptions, want ...string) {
	t.Helper()
	got, err := pairs(s, cf, o)
	require.NoError(t, err)
	require.Equal(t, want, got, "lower %q upper %q reverse %v", o.Lower, o.Upper, o.Reverse)
}

func requireContents(t testing.TB, e engine.Engine, cf engine.CF, want ...string) {
	t.Helper()
	s := e.Snapshot()
	defer s.Close()
	requirePairs(t, s, cf, engine.IterOptions{}, want...)
}

func flush(t testing.TB, e engine.Engine) {
	t.Helper()
	require.NoError(t, e.Flush(context.Background()))
}
