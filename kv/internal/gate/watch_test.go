package gate

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

var rawV2 = Request{Mode: keyspace.Raw, V2: true}

func TestWatchOutlastsTheFirstKeyspace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, allKeys := newStore(new(keyspace.Catalog)), new(metapb.Region)
		w, ranges := s.Watch(keyspace.Caller{}, rawV2), []keyspace.Range{keyspace.Raw.Range(0)}
		require.NoError(t, w.AdmitRanges(t.Context(), ranges))
		require.NoError(t, w.AdmitRegion(allKeys))
		for _, x := range []*keyspace.Index{nil, keyspace.NewIndex(&keyspace.Catalog{Revision: 1, Reservation: keyspace.Closed}), keyspace.NewIndex(catalogOf(0))} {
			s.index.Store(x)
			require.Equal(t, ErrLater, w.AdmitRegion(allKeys))
		}
		require.NoError(t, w.AdmitRegion(s.o.Region(0)))

		ranges = append(ranges, keyspace.Raw.Range(1))
		require.Equal(t, errVacant, w.AdmitRanges(t.Context(), ranges))
		time.AfterFunc(catalogWait/2, func() { s.receive(catalogOf(0, 0)) })
		require.NoError(t, w.AdmitRanges(t.Context(), ranges))
	})
}

func TestWatchIsChargedOnceForEachKeyspaceThatItReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			request Request
			want    time.Duration
		}{{rawV2, time.Second}, {Request{Mode: keyspace.Txn}, 0}, {Request{Mode: keyspace.Txn, All: true}, 0}} {
			s, began := newStore(catalogOf(4)), time.Now()
			for range 5 {
				require.NoError(t, s.Watch(keyspace.Caller{}, c.request).Charge(t.Context(), []keyspace.Range{{}, {}}))
			}
			require.Equal(t, c.want, time.Since(began))
			require.Zero(t, s.waiting.total)
		}
	})
}
