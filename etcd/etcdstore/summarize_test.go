package etcdstore

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

type modelEvent struct {
	key      string
	revision int64
}

// resume returns the events of a watch, unless it fails as compacted.
func (s *testStore) resume(key, end string, from int64) (events []modelEvent, ok bool) {
	if head := must(s.Sync(s.t.Context())); from < head.Compacted {
		if !head.CanSkipCompacted(key, end, from) {
			return nil, false
		}
		from = head.Compacted
	}

	for _, e := range must(s.eventsFrom(from)) {
		if inRange(string(e.Kv.Key), key, end) {
			events = append(events, modelEvent{string(e.Kv.Key), e.Kv.ModRevision})
		}
	}
	return events, true
}

// watchModel has all events of a keyspace. It has so few keys that summaries are exact.
type watchModel struct {
	*rand.Rand
	events              []modelEvent
	revision, compacted int64
	floor               int64 // the last compaction that was not automatic
	skipped             int   // watches that have resumed below the compacted revision
}

func (m *watchModel) newKey() string { return randomKey(m.Rand, 2) }

// write commits one entry with several revisions, so that compactions also end within entries.
func (m *watchModel) write(s *testStore) {
	keys := []string{m.newKey(), m.newKey(), m.newKey()}[m.IntN(3):]
	require.NoError(s.t, s.submit(s.newEvaluation(s.t.Context()), ordinary, func(e *evaluation) error {
		for _, key := range keys {
			e.began = e.state.revision
			row := keyRow([]byte(key))
			if previous := e.get(row); previous != nil {
				e.set(row, nil, previous)
			} else {
				e.set(row, rowValue(nil, e.began+1, e.began+1, 1, 0), nil)
			}
		}
		return nil
	}))

	for _, key := range keys {
		m.revision++
		m.events = append(m.events, modelEvent{key, m.revision})
	}
}

// compact is a client's call. The automatic compaction of a gateway of 0.4.0 writes the same entry.
func (m *watchModel) compact(s *testStore) {
	revision := min(max(m.compacted-2+m.Int64N(5), 1), m.revision)
	_, err := s.Compact(s.t.Context(), &pb.CompactionRequest{Revision: revision})
	if revision <= m.compacted {
		require.Equal(s.t, rpctypes.ErrGRPCCompacted, err)
		return
	}
	require.NoError(s.t, err)
	m.compacted, m.floor = revision, revision
}

// compactAutomatically lets something else happen between the reading of the journal and the commit.
func (m *watchModel) compactAutomatically(s *testStore, meanwhile func()) {
	m.write(s)
	s.foldAll()
	st := s.rebase()
	revision := m.revision - m.Int64N(m.revision-max(m.compacted, 0))
	deadline := time.Now().Add(time.Duration(m.IntN(3)) * wait.Deadline)
	next := must(s.summarize(s.t.Context(), st, revision, deadline))
	require.Greater(s.t, next.to, m.compacted)

	meanwhile()
	err := s.commitSummary(s.t.Context(), st, next)
	if m.compacted != st.compacted {
		require.Equal(s.t, rpctypes.ErrGRPCCompacted, err)
		return
	}
	require.NoError(s.t, err)
	m.compacted = next.to
}

func (m *watchModel) checkWatch(s *testStore) {
	key, end := randomRange(m.Rand, m.newKey)
	from := max(m.compacted-m.Int64N(12), 1)
	var want []modelEvent
	for _, e := range m.events {
		if e.revision >= from && inRange(e.key, key, end) {
			want = append(want, e)
		}
	}

	got, ok := s.resume(key, end, from)
	missed := len(want) > 0 && want[0].revision < m.compacted
	require.Equal(s.t, from >= m.floor && !missed, ok, "[%q, %q) from %d, compacted at %d", key, end, from, m.compacted)
	if ok {
		require.Equal(s.t, want, got)
	}
	if ok && from < m.compacted {
		m.skipped++
	}
}

func TestResumedWatchesAgreeWithAModel(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := start(t)
			stores := []*testStore{r.manual(), r.manual()}
			m := &watchModel{Rand: rand.New(rand.NewPCG(seed, 0)), revision: emptyRevision, compacted: neverCompacted}

			var step func()
			step = func() {
				i := m.IntN(len(stores))
				switch s, n := stores[i], m.IntN(40); {
				case n < 10:
					m.write(s)
				case n < 24:
					m.compactAutomatically(s, step)
				case n < 28:
					m.compact(s)
				case n < 34:
					s.foldAndTrim()
				case n < 39:
					stores[i] = r.manual()
				default:
					m.revision = must(Restart(t.Context(), r.kv))
					m.compacted, m.floor = m.revision, m.revision
				}
			}

			for range 100 {
				step()
				for i := range 10 {
					m.checkWatch(stores[i%len(stores)])
				}
			}
			require.Greater(t, m.skipped, 100)
		})
	}
}

func (s *testStore) compactWithSummary(revision int64) {
	s.lifeTime = func() time.Duration { return 3 * time.Hour }
	s.foldAll()
	require.NoError(s.t, s.trimmer.compactWithSummary(s.t.Context(), s.rebase(), revision))
}

func TestSummaryIsWrittenSeldom(t *testing.T) {
	r := start(t)
	s := r.manual()
	first, second := s.put("k", "a"), s.put("k", "b")
	s.compactWithSummary(first)
	s.compactWithSummary(second)
	require.Equal(t, first, s.latest().compacted)

	r.Advance(10 * time.Minute)
	s.compactWithSummary(second)
	require.Equal(t, second, s.latest().compacted)
}

func TestSummaryIsNoDamageAndEndsWithItsHistory(t *testing.T) {
	r := start(t)
	s := r.manual()
	from := s.put("k", "a")
	s.compactWithSummary(s.put("k", "b"))
	s.foldAndTrim()
	require.True(t, s.Head().CanSkipCompacted("quiet", "", from))

	_, repairs, err := Rebuild(t.Context(), r.kv, RebuildOptions{})
	require.NoError(t, err)
	require.False(t, repairs.Damaged)

	s = r.manual()
	require.False(t, must(s.Sync(t.Context())).CanSkipCompacted("quiet", "", from))
	s.compactWithSummary(s.put("k", "c"))
	require.False(t, s.Head().CanSkipCompacted("quiet", "", from))
}

func TestUnreadableEntryIsCompactedAndEndsOlderWatches(t *testing.T) {
	r := start(t)
	for _, value := range [][]byte{nil, {etcdrow.FirstVersion}, []byte("foreign")} {
		s := r.manual()
		s.put("other", "v")
		row, lost := journalRow(s.latest().position), s.put("watched", "v")
		s.put("other", "v")
		last := s.put("other", "v")
		s.foldAll()
		require.NoError(t, r.kv.Update(t.Context(), func(tx *client.Tx) error { return setRow(tx, row, value) }))

		s.compactWithSummary(last)
		require.Equal(t, last, s.latest().compacted)
		require.False(t, s.Head().CanSkipCompacted("watched", "", lost))
	}
}
