package outages

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

type report = schedulerpb.SyncOutagesRequest

// beginTerm takes times in milliseconds, like the other helpers.
func beginTerm(t *testing.T, kv storage.KV, bound, now int) {
	_, err := kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{
		storage.Put(storage.FeedsSincePath, storage.EncodeNumber(1)),
		storage.Put(storage.TimestampPath, storage.EncodeNumber(uint64(bound))),
	}})
	require.NoError(t, err)
	require.NoError(t, Record(t.Context(), kv, time.UnixMilli(int64(now)), 3*time.Millisecond))
}

func running(since uint64) *report { return &report{RunningSince: since * base.Millisecond} }

func ran(since, until uint64) *report {
	return &report{Previous: &schedulerpb.StoreRun{Since: since * base.Millisecond, Until: until * base.Millisecond}}
}

// remaining returns the beginnings and ends of the outages after a report.
func remaining(t *testing.T, kv storage.KV, r *report) (times []uint64) {
	all, err := Sync(t.Context(), kv, r)
	require.NoError(t, err)
	for _, o := range all.List {
		times = append(times, base.Physical(o.After), base.Physical(o.Before))
	}
	return times
}

func TestStoresShortenAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		report *report
		want   []uint64
	}{
		"is new":                       {new(report), []uint64{10, 50}},
		"has kept running":             {running(5), nil},
		"runs since the lost history":  {running(20), []uint64{10, 50}},
		"runs since after the outage":  {running(51), []uint64{10, 50}},
		"ran until the copy":           {ran(5, 11), []uint64{11, 50}},
		"stopped long before":          {ran(5, 6), []uint64{10, 50}},
		"ran beyond the bound":         {ran(5, math.MaxUint32), []uint64{13, 50}},
		"ran only in the lost history": {ran(20, 30), []uint64{10, 50}},
		"ran only after the outage":    {ran(51, 60), []uint64{10, 50}},
	} {
		kv := storage.NewMemory()
		beginTerm(t, kv, 13, 50)
		require.Equal(t, c.want, remaining(t, kv, c.report), "a store that %s", name)
		require.Equal(t, c.want, remaining(t, kv, new(report)), "after a store that %s", name)
	}
}

func TestAQuickRestartLeavesNoOutage(t *testing.T) {
	kv := storage.NewMemory()
	beginTerm(t, kv, 13, 12)
	require.Equal(t, []uint64{10, 13}, remaining(t, kv, new(report)))
	require.Empty(t, remaining(t, kv, ran(5, 16)))
}

func TestTheOldestOutagesAreJoined(t *testing.T) {
	kv := storage.NewMemory()
	for i := range maxOutages + 2 {
		beginTerm(t, kv, 100*i+13, 100*i+50)
	}
	times := remaining(t, kv, new(report))
	require.Len(t, times, 2*maxOutages)
	require.Equal(t, []uint64{10, 250, 310, 350}, times[:4])
}

func TestAClusterWithoutWatchesRecordsNothing(t *testing.T) {
	kv := storage.NewMemory()
	require.NoError(t, Record(t.Context(), kv, time.UnixMilli(50), time.Millisecond))
	require.Empty(t, remaining(t, kv, new(report)))
}
