package topology

import (
	"log/slog"
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// BenchmarkHeartbeat compares a model that has a feed with one that has none.
func BenchmarkHeartbeat(b *testing.B) {
	for _, c := range []struct {
		name     string
		observed bool
		leaders  int
	}{{"statistics/alone", false, 1}, {"statistics/feed", true, 1}, {"leader/alone", false, 2}, {"leader/feed", true, 2}} {
		b.Run(c.name, func(b *testing.B) {
			w := newWorld(b, 1, defaultLimits).bootstrap()
			if !c.observed {
				var err error
				w.model, err = cluster.Load(b.Context(), cluster.Options{KV: w.kv, Env: w, Logger: slog.New(slog.DiscardHandler)})
				require.NoError(b, err)
			}
			regions := w.withRegions(10_000).regions
			for i := 0; b.Loop(); i++ {
				m := regions[i%len(regions)].Meta
				if err := w.model.RegionHeartbeat(&pdpb.RegionHeartbeatRequest{Region: m, Leader: m.Peers[i/len(regions)%c.leaders]}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkSnapshot encodes the pages of a snapshot of a million regions.
func BenchmarkSnapshot(b *testing.B) {
	w := newWorld(b, 1, defaultLimits).bootstrap().withRegions(1_000_000)
	for b.Loop() {
		watcher, bytes := w.watch(0, topologypb.Kind_REGION), 0
		for m := new(Message); m.Revision == 0; {
			m = watcher.poll()
			data, err := m.Proto()
			require.NoError(b, err)
			bytes += len(data)
		}
		watcher.Close()
		b.SetBytes(int64(bytes))
	}
}
