package transfer

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

func TestStoredLimitsGoBeforeAStoresOwn(t *testing.T) {
	own := Limits{Send: Limit{AtOnce: 1, BytesPerSecond: 2}, Receive: Limit{AtOnce: 3, BytesPerSecond: 4}}
	s := &cluster.Store{Meta: &metapb.Store{Id: 7}}
	set := settings.Default().With(settings.Changes{})
	require.Equal(t, transferwire.DefaultLimits(), LimitsOf(set, nil))
	require.Equal(t, transferwire.DefaultLimits(), LimitsOf(set, s))

	s.Stats = new(pdpb.StoreStats)
	transferwire.AddOwnLimits(s.Stats, own)
	require.Equal(t, own, LimitsOf(set, s))

	set.TransferLimits = map[uint64]settings.TransferLimits{
		settings.AllStores: {Send: settings.TransferLimit{AtOnce: new(5), BytesPerSecond: new(int64(0))}},
		7:                  {Send: settings.TransferLimit{AtOnce: new(0)}},
	}
	require.Equal(t, Limits{Receive: own.Receive}, LimitsOf(set, s))

	set.Schedule.MaxSnapshotCount = 2
	require.Equal(t, 2, Incoming(set, s))
	set.TransferLimits[7] = settings.TransferLimits{Receive: settings.TransferLimit{AtOnce: new(20)}}
	require.Equal(t, 20, Incoming(set, s))
}
