package node

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore"
)

func TestDefaultConfigIsGood(t *testing.T) {
	c := DefaultConfig()
	require.NoError(t, c.Validate())
	require.Equal(t, keyMaxBytes, c.RaftStore.KeyMaxBytes)
}

func TestOpenPortsNeedAClearWord(t *testing.T) {
	open := DefaultConfig()
	open.Server.Addr, open.Server.AdvertiseAddr = "0.0.0.0:20160", "store-1:20160"
	require.ErrorContains(t, open.Validate(), "server.insecure = true", "a port that others reach needs TLS or a clear word")
	open.Server.Insecure = true
	require.NoError(t, open.Validate())
}

func TestAllThatIsBadIsTold(t *testing.T) {
	c := DefaultConfig()
	c.Server.Addr, c.Server.SnapSend, c.PD.Endpoints = "nowhere", -1, []string{"10.0.0.1", "http://10.0.0.2:2379", "10.0.0.3:2379"}
	c.Storage.Engine, c.Storage.MemtableSize, c.Log.Level, c.Split.QPSThreshold = "rocksdb", 1, "loud", -1
	require.EqualError(t, c.Validate(), `store config: server.addr: "nowhere" is not host:port
store config: server.concurrent-send-snap-limit: -1 is negative
store config: pd.endpoints: "10.0.0.1" is not host:port
store config: storage.engine: "rocksdb" is not badger or pebble
store config: storage.memtable-size: 1B is not between 1MiB and 1GiB
store config: log.level: "loud" is not debug, info, warn or error
store config: split.qps-threshold: -1 is negative`)
}

// Every field that raftstore may complain of is a key of ours, or has no key and is always good.
func TestFieldsOfRaftstoreHaveKeys(t *testing.T) {
	keyless := []string{"EntryMaxOps", "KeyMaxBytes", "PeerPendingReads", "PeerPendingMessages", "StorePendingMessageBytes", "LoadSplitWindow"}
	var c raftstore.Config
	for f, value := range reflect.ValueOf(&c).Elem().Fields() {
		require.NotEqual(t, slices.Contains(keyless, f.Name), c.Key(value.Addr().Interface()) != f.Name, f.Name)
	}
}

// Files of the first release may name one size of a pair.
func TestOneSizeOfRegionsFollowsFromTheOther(t *testing.T) {
	most, part := DefaultConfig(), DefaultConfig()
	most.Regions.MaxSize, most.Regions.MaxKeys = 144*mib, 1_440_000
	part.Regions.SplitSize, part.Regions.SplitKeys = 96*mib, 960_000
	for _, c := range []Config{most, part} {
		require.NoError(t, c.Validate())
		want := RegionConfig{SplitSize: 96 * mib, MaxSize: 144 * mib, SplitKeys: 960_000, MaxKeys: 1_440_000, SplitLimit: 10}
		require.Equal(t, want, c.InForce().Regions)
	}
}
