package etcdstore

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// exported describes what it receives, and calls atLease before the keys are read.
type exported struct {
	lines   []string
	atLease func()
}

func (e *exported) AddLease(_ context.Context, id, ttl int64) error {
	e.lines = append(e.lines, fmt.Sprint("lease ", id, " ", ttl))
	e.atLease()
	return nil
}

func (e *exported) AddKey(_ context.Context, kv *mvccpb.KeyValue) error {
	e.lines = append(e.lines, fmt.Sprintf("%s=%s", kv.Key, kv.Value))
	return nil
}

func TestAnExportOutlastsCompactionAndGarbageCollection(t *testing.T) {
	r := startWith(t, ClusterOptions{LifeTime: 10 * time.Second})
	s := r.manual()
	must(s.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: 1, TTL: 600}))
	s.put("k1", "folded")
	s.foldAll()
	want := s.put("k7", "not folded")

	before := must(r.kv.Now(t.Context()))
	got := &exported{atLease: func() {
		began := must(r.kv.Now(t.Context()))
		s.put("k1", "later")
		s.compact(s.put("k4", "later"))
		s.foldAndTrim()

		r.Advance(exportHoldTTL / 4)
		require.Less(t, r.RunGC(), began, "the export must hold the safe point")
	}}
	require.Equal(t, want, must(s.Export(t.Context(), got)))
	require.Equal(t, []string{"lease 1 600", "k1=folded", "k7=not folded"}, got.lines)

	require.Greater(t, r.RunGC().Time(), before.Time().Add(10*time.Second), "the hold has ended")
}

func TestAnUnfinishedImportIsNotExported(t *testing.T) {
	r := start(t)
	must(BeginImport(t.Context(), r.kv))
	require.Equal(t, errImporting, errorOf(r.manual().Export(t.Context(), new(exported))))
}

func TestARevokedLeaseIsExportedWithTheShortestTime(t *testing.T) {
	r := start(t)
	target := must(BeginImport(t.Context(), r.kv))
	revoked := lease{id: 1, ttl: 600}
	target.add(leaseRow(1), revoked.encode())
	require.NoError(t, target.Finish(t.Context(), 5))

	got := &exported{atLease: func() {}}
	must(r.manual().Export(t.Context(), got))
	require.Equal(t, []string{"lease 1 2"}, got.lines)
}
