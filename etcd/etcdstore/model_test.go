package etcdstore

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

var (
	seed  = flag.Uint64("seed", 1, "of the model test")
	steps = flag.Int("steps", 2000, "of the model test")
)

// model keeps every revision. Both slices have a revision as their index.
type model struct {
	*rand.Rand
	keys      []map[string]string
	events    [][]string
	compacted int64
}

func (m *model) revision() int64 { return int64(len(m.keys) - 1) }
func (m *model) someKey() string { return fmt.Sprintf("k%02d", 3*m.IntN(30)) }

func (m *model) someRevision() int64 {
	first := max(m.compacted, 1)
	return first + m.Int64N(m.revision()-first+1)
}

func (m *model) between(revision int64, from, to string) []string {
	keys := slices.Sorted(maps.Keys(m.keys[revision]))
	return slices.DeleteFunc(keys, func(key string) bool { return key < from || key >= to })
}

// set adds a revision. An empty value deletes the keys.
func (m *model) set(value string, keys ...string) {
	next := maps.Clone(m.keys[m.revision()])
	var events []string
	for _, key := range keys {
		events = append(events, fmt.Sprintf("%d %s %s>%s", m.revision()+1, key, next[key], value))
		next[key] = value
		if value == "" {
			delete(next, key)
		}
	}
	m.keys, m.events = append(m.keys, next), append(m.events, events)
}

func (m *model) checkRange(s *testStore, revision int64) {
	from, to, limit := m.someKey(), m.someKey(), m.IntN(5)
	req := &pb.RangeRequest{Key: []byte(from), RangeEnd: []byte(to), Revision: revision, Limit: int64(limit)}
	if m.IntN(3) == 0 {
		req.RangeEnd, to = nil, from+"\x00"
	}

	streamed := new(pb.RangeResponse)
	require.NoError(s.t, s.RangeStream(s.t.Context(), req, func(chunk *pb.RangeResponse) error {
		streamed.Kvs, streamed.Count, streamed.More = append(streamed.Kvs, chunk.Kvs...), chunk.Count, chunk.More
		return nil
	}))

	keys := m.between(revision, from, to)
	if limit == 0 || limit > len(keys) {
		limit = len(keys)
	}
	for _, resp := range []*pb.RangeResponse{must(s.Range(s.t.Context(), req)), streamed} {
		require.EqualValues(s.t, len(keys), resp.Count)
		require.Equal(s.t, limit < len(keys), resp.More)
		require.Len(s.t, resp.Kvs, limit)
		for i, kv := range resp.Kvs {
			require.Equal(s.t, keys[i]+m.keys[revision][keys[i]], string(kv.Key)+string(kv.Value))
		}
	}
}

func (m *model) checkEvents(s *testStore, from int64) {
	events, err := s.eventsFrom(from)
	if err != nil && from < m.compacted {
		require.Equal(s.t, rpctypes.ErrGRPCCompacted, err)
		return
	}

	require.NoError(s.t, err)
	require.Equal(s.t, slices.Concat(m.events[from:]...), describe(events))
}

func describe(events []*mvccpb.Event) (lines []string) {
	for _, e := range events {
		lines = append(lines, fmt.Sprintf("%d %s %s>%s", e.Kv.ModRevision, e.Kv.Key, e.PrevKv.GetValue(), e.Kv.Value))
	}
	return lines
}

// Folds, new bases, trims and reloads happen between any two requests, and on any store.
func TestStoresFollowTheModel(t *testing.T) {
	r := start(t)
	t.Logf("-seed %d", *seed)
	m := &model{Rand: rand.New(rand.NewPCG(*seed, 0)), keys: []map[string]string{nil, {}}, events: make([][]string, 2)}
	stores := []*testStore{r.manual(), r.manual(), r.manual()}
	stores[0].thresholds.KeptDeletionBytes, stores[1].thresholds.KeptDeletionBytes = 0, 2*rowOverhead

	var compresses atomic.Bool
	stores[1].mayCompress = compresses.Load

	for step := range *steps {
		compresses.Store(step > *steps/3)
		s := stores[m.IntN(41)/20] // the third one falls behind

		switch n := m.IntN(100); {
		case n < 30:
			key, value := m.someKey(), fmt.Sprintf("%0*d", 1+m.IntN(300)+m.IntN(2)*etcdrow.LongValue, step)
			m.set(value, key)
			require.Equal(t, m.revision(), s.put(key, value))
		case n < 35:
			from, to := m.someKey(), m.someKey()
			if keys := m.between(m.revision(), from, to); len(keys) > 0 {
				m.set("", keys...)
			}
			resp := must(s.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte(from), RangeEnd: []byte(to)}))
			require.Equal(t, m.revision(), resp.Header.Revision)
		case n < 45:
			s.grant(60) // an entry without a revision
		case n < 55:
			m.checkRange(s, m.revision())
		case n < 70:
			m.checkRange(s, m.someRevision())
		case n < 80:
			m.checkEvents(s, max(1, m.someRevision()-m.Int64N(3)))
		case n < 83:
			if revision := min(m.someRevision()+3, m.revision()); revision > m.compacted {
				m.compacted = revision
				s.compact(revision)
			}
		case n < 88:
			s.foldAll()
		case n < 94:
			s.rebase()
		case n < 99:
			require.NoError(t, s.trimmer.step(t.Context(), s.latest()))
		default:
			s.mustReload.Store(true)
		}
	}
}
