package feed

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// withTables is an engine that accepts every change of a range.
type withTables struct{ engine.Engine }

func (withTables) DiscardRange(engine.CF, []byte, []byte) error { return nil }

func (withTables) IngestRange(context.Context, engine.CF, []byte, []byte, func() (key, value []byte, err error)) (uint64, error) {
	return 0, nil
}

// A snapshot of a replica without rows deletes nothing, so its tables alone must cause a scan.
func TestTablesDropTheQueuesOfTheirRange(t *testing.T) {
	buffer, w := NewChangeBuffer(1<<10), &Watch{cf: engine.Write}
	a, b := &span{watch: w, from: []byte("a"), to: []byte("b")}, &span{watch: w, from: []byte("b")}
	buffer.addSpan(a)
	buffer.addSpan(b)
	activate := func() []bool { return []bool{buffer.setActive(a, true), buffer.setActive(b, true)} }
	activate()
	e := buffer.Follow(withTables{})

	_, err := e.IngestRange(t.Context(), engine.Write, a.from, a.to, nil)
	require.NoError(t, err)
	require.Equal(t, []bool{false, true}, activate())

	require.NoError(t, e.DiscardRange(engine.Write, b.from, b.to))
	require.Equal(t, []bool{true, false}, activate())
}

// observed is an engine that calls a function in place of each change.
type observed struct {
	engine.Engine
	during func()
}

func (e observed) Write(*engine.Batch) (uint64, error) {
	e.during()
	return 0, nil
}

func (e observed) DeleteRange(engine.CF, []byte, []byte) (uint64, error) {
	e.during()
	return 0, nil
}

func (e observed) IngestRange(_ context.Context, _ engine.CF, _, _ []byte,
	next func() (key, value []byte, err error),
) (uint64, error) {
	e.during()
	_, _, err := next()
	return 0, err
}

// activeSpan returns a buffer with one span of all keys, and a batch with a version at time 7.
func activeSpan() (*ChangeBuffer, *span, *engine.Batch) {
	buffer := NewChangeBuffer(1 << 10)
	s := &span{watch: &Watch{cf: engine.Write}}
	buffer.addSpan(s)
	buffer.setActive(s, true)

	var w mvcc.Writes
	w.CommitUnlocked(encoded("a"), mvcc.Lock{Kind: mvcc.Put, Start: 5}, mvcc.Front{}, 7)
	return buffer, s, &w.Batch
}

func TestBufferLearnsOfAChangeBeforeTheEngine(t *testing.T) {
	buffer, s, batch := activeSpan()
	var seen queue
	e := buffer.Follow(observed{during: func() { seen = s.queue }})

	_, err := e.Write(batch)
	require.NoError(t, err)
	require.Len(t, seen.pending, 1)

	_, err = e.DeleteRange(engine.Lock, nil, nil)
	require.NoError(t, err)
	require.False(t, seen.active)
}

func TestQueueActivatedDuringAnIngestionIsDropped(t *testing.T) {
	buffer, s, batch := activeSpan()
	e := buffer.Follow(observed{during: func() { require.False(t, buffer.setActive(s, true)) }})

	next := func() (key, value []byte, err error) { return batch.Ops()[0].Key, nil, nil }
	_, err := e.IngestRange(t.Context(), engine.Write, nil, nil, next)
	require.NoError(t, err)
	require.False(t, s.queue.active)
	require.Equal(t, uint64(7), buffer.maxCommit.Load())
}
