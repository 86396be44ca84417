package figures

import (
	"encoding/binary"
	"encoding/json"
	"runtime"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/heat"
)

const manyStores, manyRegions = 100, 10_000

// largeCluster returns a view whose region keys differ only in their last bytes.
func largeCluster(t testing.TB, keyBytes int) *cluster.View {
	var stores []*cluster.Store
	for id := range uint64(manyStores) {
		stores = append(stores, &cluster.Store{Meta: &metapb.Store{Id: id + 1, Address: "address"}})
	}
	var regions []*cluster.Region
	var start []byte
	for id := uint64(1); id <= manyRegions; id++ {
		end := binary.BigEndian.AppendUint64(make([]byte, keyBytes-8, keyBytes), id)
		regions = append(regions, &cluster.Region{Meta: &metapb.Region{
			Id: id, StartKey: start, EndKey: end, RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: 1}, Peers: []*metapb.Peer{{Id: id, StoreId: 1}},
		}})
		start = end
	}
	regions[manyRegions-1].Meta.EndKey = nil
	v, err := cluster.NewView(time.Time{}, 1, stores, regions...)
	require.NoError(t, err)
	return v
}

// recordBusyStep records a step in which so many regions have traffic.
func recordBusyStep(l *ledger, m *heat.Map, v *cluster.View, n int64, busy uint64) {
	results := make([]result, manyStores)
	for i := range results {
		results[i] = result{Store: uint64(i + 1), Value: &figurespb.Response{
			UptimeNanos: n * int64(step), Requests: make([]uint64, figurespb.Buckets), RegionsNanos: int64(step),
		}}
	}
	for i := range busy {
		r, count := results[i%manyStores].Value, 1+i*7919%1000
		r.Regions = append(r.Regions, &figurespb.Region{Id: 1 + i*manyRegions/busy, Reads: count, Writes: count, ReadBytes: count, WrittenBytes: count})
	}
	for _, r := range results {
		l.observe(time.Time{}, r)
	}
	traffic, known := l.endStep(n, v, results)
	m.Record(n, v, traffic, known)
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// With 1,100 busy regions a column is as large as it can be. The last steps have 10,000, and keys of
// 8 KiB. That view is garbage afterwards, so every key that the history retained would count.
func TestAnHourFitsIn16MiB(t *testing.T) {
	if testlength.Race {
		t.Skip("one goroutine, and slow under the race detector")
	}
	before := heapBytes()
	l, m, v := newLedger(), heat.New(steps), largeCluster(t, 16)
	for n := range int64(steps) {
		recordBusyStep(l, m, v, n+1, 1100)
	}
	v = largeCluster(t, 8<<10)
	for n := range int64(3) {
		recordBusyStep(l, m, v, int64(steps)+n+1, manyRegions)
	}
	used := heapBytes() - before
	t.Logf("%.1f MiB", float64(used)/(1<<20))
	require.Less(t, used, int64(16<<20))
	require.Len(t, l.histories, manyStores)
	require.NotContains(t, m.Draw(largeCluster(t, 16), heat.Query{FirstStep: 4, Steps: steps}).Columns, []float64(nil), "the hour is full")
}

// BenchmarkStep measures the work every ten seconds while all regions have traffic.
func BenchmarkStep(b *testing.B) {
	l, m, v := newLedger(), heat.New(steps), largeCluster(b, 32)
	for n := int64(1); b.Loop(); n++ {
		recordBusyStep(l, m, v, n, manyRegions)
	}
}

// BenchmarkHeat measures a response with a full hour.
func BenchmarkHeat(b *testing.B) {
	l, m, v := newLedger(), heat.New(steps), largeCluster(b, 32)
	for n := range int64(steps + 1) {
		recordBusyStep(l, m, v, n, manyRegions)
	}
	for b.Loop() {
		text, err := json.Marshal(m.Draw(v, heat.Query{Measures: []heat.Measure{heat.Reads, heat.Writes}, FirstStep: 1, Steps: steps}))
		require.NoError(b, err)
		b.ReportMetric(float64(len(text)), "bytes")
	}
}
