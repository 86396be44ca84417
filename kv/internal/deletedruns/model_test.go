package deletedruns_test

import (
	"bytes"
	"errors"
	"flag"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

var (
	seed     = flag.Uint64("seed", 1, "of the model's first episode")
	episodes = flag.Uint64("episodes", 12, "of the model on each engine")
)

const modelKeys = 120

// model changes an engine at random. Scans also run in the middle of changes, and whole steps in the
// middle of scans.
type model struct {
	*rig
	*rand.Rand
	seed uint64

	times    []uint64 // at which steps have begun
	locks    [modelKeys]*mvcc.Lock
	bounds   []int       // of the regions
	backup   []engine.Op // the versions at some earlier time
	depth    int
	changing bool
}

func TestModelOfScansWithAndWithoutRuns(t *testing.T) {
	forEachEngine(t, func(t *testing.T, e engine.Engine) {
		for n := *seed; n < *seed+*episodes; n++ {
			for _, cf := range []engine.CF{engine.Write, engine.Lock} {
				_, err := e.DeleteRange(cf, nil, nil)
				require.NoError(t, err)
			}
			require.NoError(t, e.Flush(t.Context()))

			limit := []int{1 << 20, 1 << 20, 600}[n%3]
			m := &model{rig: newRig(t, e, limit), Rand: rand.New(rand.NewPCG(n, 0)), seed: n, bounds: []int{0, modelKeys}}
			m.duringChange = m.scanDuringChange

			most := 0
			for range 200 {
				m.step()
				most = max(most, m.table.Bytes())
			}
			require.Positive(t, most, "scans find runs")
			require.LessOrEqual(t, most, limit)
		}
	})
}

func (m *model) step() {
	m.times = append(m.times, m.tick())
	from := m.IntN(modelKeys)
	to := min(from+1+m.IntN(50), modelKeys)

	switch n := m.IntN(100); {
	case n < 45:
		m.compareScans()
	case n < 57:
		m.commit(mvcc.Delete, from, to)
	case n < 70:
		m.commit(mvcc.Put, from, min(to, from+2))
	case n < 72:
		for range 18 { // a cursor seeks past so many versions
			m.commit(m.someKind(), from, from+1)
		}
	case n < 80:
		m.lock(from)
	case n < 88:
		m.endLock(from)
	case n < 91:
		m.splitOrMerge(from)
	case n < 93:
		m.collectGarbage()
	case n < 95:
		m.takeBackup()
	default:
		m.restore(from, to)
	}
}

func (m *model) someKind() mvcc.Kind { return []mvcc.Kind{mvcc.Put, mvcc.Delete}[m.IntN(2)] }

// someTime prefers the recent past.
func (m *model) someTime() uint64 {
	return m.times[len(m.times)-1-m.IntN(1+m.IntN(min(len(m.times), 60)))]
}

func (m *model) lock(i int) {
	var w mvcc.Writes
	m.locks[i] = &mvcc.Lock{Kind: m.someKind(), Start: m.tick(), Primary: key(i)}
	w.Lock(stored(i), *m.locks[i])
	m.write(&w)
}

// endLock commits late, at a time before that of runs which were found meanwhile, or rolls back.
func (m *model) endLock(from int) {
	for n := range modelKeys {
		i := (from + n) % modelKeys
		l := m.locks[i]
		if l == nil {
			continue
		}

		var w mvcc.Writes
		if m.IntN(3) == 0 {
			w.Rollback(stored(i), l.Start, mvcc.Front{}, true)
		} else {
			w.Commit(stored(i), *l, mvcc.Front{}, l.Start+1)
		}
		m.locks[i] = nil
		m.write(&w)
		return
	}
}

func (m *model) splitOrMerge(at int) {
	if inner := len(m.bounds) - 2; m.IntN(2) < inner {
		i := 1 + m.IntN(inner)
		m.bounds = slices.Delete(m.bounds, i, i+1)
	} else if i, found := slices.BinarySearch(m.bounds, at); !found {
		m.bounds = slices.Insert(m.bounds, i, at)
	}
}

func (m *model) collectGarbage() {
	view := m.engine.Snapshot()
	defer view.Close()
	reader := mvcc.NewReaderOf(view, nil, nil)

	var w mvcc.Writes
	garbage := reader.Garbage(m.someTime(), m.IntN(1000))
	for more := true; more; {
		next, err := garbage.Key()
		if more = next != nil; more {
			more, err = garbage.Collect(&w, &mvcc.Progress{Key: next})
		}
		require.NoError(m.t, err)
	}
	require.NoError(m.t, reader.Close())
	m.write(&w)
}

func (m *model) takeBackup() {
	view := m.engine.Snapshot()
	defer view.Close()

	m.backup = nil
	it := view.Iterator(engine.Write, engine.IterOptions{})
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		require.NoError(m.t, err)
		m.backup = append(m.backup, engine.Op{Key: bytes.Clone(it.Key()), Value: bytes.Clone(value)})
	}
	require.NoError(m.t, it.Close())
}

// restore replaces a range by older rows, in both ways in which a store installs a snapshot.
func (m *model) restore(from, to int) {
	lower, upper := stored(from), stored(to)
	rows := slices.DeleteFunc(slices.Clone(m.backup), func(row engine.Op) bool {
		return bytes.Compare(row.Key, lower) < 0 || bytes.Compare(row.Key, upper) >= 0
	})
	if to == modelKeys {
		upper = nil
	}

	if m.engine.Limits().CanIngest {
		_, err := m.engine.IngestRange(m.t.Context(), engine.Write, lower, upper, func() (key, value []byte, _ error) {
			if len(rows) == 0 {
				return nil, nil, io.EOF
			}
			key, value, rows = rows[0].Key, rows[0].Value, rows[1:]
			return key, value, nil
		})
		require.NoError(m.t, err)
		return
	}

	_, err := m.engine.DeleteRange(engine.Write, lower, upper)
	require.NoError(m.t, err)
	var w mvcc.Writes
	for _, row := range rows {
		w.Put(engine.Write, row.Key, row.Value)
	}
	m.write(&w)
}

func (m *model) scanDuringChange() {
	if m.IntN(4) == 0 {
		m.changing = true
		m.compareScans()
		m.changing = false
	}
}

// someScan lets both backends serve one of the regions, and returns a scan of it.
func (m *model) someScan() txn.Scan {
	i := m.IntN(len(m.bounds) - 1)
	from, to := m.bounds[i], m.bounds[i+1]

	s := txn.Scan{Limit: []uint32{1, 3, 1000}[m.IntN(3)], Reverse: m.IntN(2) == 0}
	r := local.WholeRange(1, 2, 3)
	if from > 0 {
		s.Start, r.StartKey = key(from), stored(from)
	}
	if to < modelKeys {
		s.End, r.EndKey = key(to), stored(to)
	}
	m.serve(r)

	if m.IntN(2) == 0 {
		from += m.IntN(to - from)
		s.Start, s.End = key(from), key(to-m.IntN(to-from))
	}
	if s.Reverse {
		s.Start, s.End = s.End, s.Start
	}
	return s
}

func (m *model) compareScans() {
	s := m.someScan()
	r := txn.Read{At: []uint64{m.now, m.now, percolator.Newest, m.someTime()}[m.IntN(4)], NewestOnly: m.IntN(8) == 0, ReadCommitted: m.IntN(4) == 0}
	want, wantErr := m.plain.Scan(m.t.Context(), m.ref, r, s)

	m.reads.afterView = func() {
		if !m.changing && m.depth < 2 && m.IntN(4) == 0 {
			m.depth++
			for range m.IntN(8) {
				m.step()
			}
			m.depth--
		}
		if m.IntN(10) == 0 {
			m.reads.failAt = m.reads.moves + 1 + m.IntN(100)
		}
	}

	got, err := m.skipping.Scan(m.t.Context(), m.ref, r, s)
	m.reads.failAt = 0
	if !errors.Is(err, errUnreadable) {
		require.Equal(m.t, wantErr, err, "seed %d", m.seed)
		require.Equal(m.t, want, got, "seed %d: %+v at %d", m.seed, s, r.At)
	}
}
