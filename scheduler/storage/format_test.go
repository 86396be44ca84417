package storage_test

import (
	"encoding/hex"
	"math"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/storage"
)

// TestFormatIsPinned holds what FORMAT.md promises: these bytes are on disks.
func TestFormatIsPinned(t *testing.T) {
	require.Equal(t, "/flotilla/cluster_id", storage.ClusterIDPath)
	require.Equal(t, "/flotilla/leader", storage.LeaderPath)
	require.Equal(t, "/flotilla/id", storage.IDPath)
	require.Equal(t, "/flotilla/timestamp", storage.TimestampPath)
	require.Equal(t, "/flotilla/bootstrapped", storage.BootstrapPath)
	require.Equal(t, "/flotilla/etcd_format", storage.EtcdFormatPath)
	require.Equal(t, "/flotilla/kind", storage.KindPath)
	require.Equal(t, "/flotilla/store/00000000000000000007", storage.StorePath(7))
	require.Equal(t, "/flotilla/region/18446744073709551615", storage.RegionPath(math.MaxUint64))
	require.Equal(t, "/tidb/store/gcworker/saved_safe_point", storage.SafePointPath)
	require.Equal(t, "0000000000010203", hex.EncodeToString(storage.EncodeNumber(0x010203)))

	region := &metapb.Region{
		Id: 4, StartKey: []byte("a"), EndKey: []byte("b"), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2},
		Peers: []*metapb.Peer{{Id: 5, StoreId: 1}, {Id: 6, StoreId: 2, Role: metapb.PeerRole_Learner}},
	}
	data, err := region.Marshal()
	require.NoError(t, err)
	require.Equal(t, "08041201611a0162220408011002"+"2a0408051001"+"2a06080610021801", hex.EncodeToString(data))
	store := &metapb.Store{Id: 1, Address: "h:1", Version: "8.1.0", NodeState: metapb.NodeState_Serving}
	data, err = store.Marshal()
	require.NoError(t, err)
	require.Equal(t, "08011203683a312a05382e312e306801", hex.EncodeToString(data))
}

func TestParseIDReadsOnlyItsPaths(t *testing.T) {
	id, err := storage.ParseID(storage.StorePath(42), storage.StorePrefix)
	require.NoError(t, err)
	require.Equal(t, uint64(42), id)
	for _, bad := range []string{"", storage.StorePrefix, storage.StorePrefix + "42", storage.StorePath(0), storage.RegionPath(1), storage.StorePath(1) + "x"} {
		_, err := storage.ParseID(bad, storage.StorePrefix)
		require.ErrorAs(t, err, new(*storage.Corrupt), bad)
	}
}
