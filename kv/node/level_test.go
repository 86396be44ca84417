package node

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// levelOf returns the level that the directory of a store records.
func (c *cluster) levelOf(store int) uint64 {
	c.t.Helper()
	text, err := os.ReadFile(filepath.Join(c.configs[store].Storage.DataDir, identFile))
	require.NoError(c.t, err)
	i, err := decodeIdent(text)
	require.NoError(c.t, err)
	return i.level
}

// loseScheduler closes the scheduler. The next one has an empty directory, and so no level.
func (c *cluster) loseScheduler() {
	c.scheduler.RecoverClusterID = c.server.ClusterID()
	c.closeScheduler()
	c.scheduler.DataDir += "-new"
}

// newOldCluster returns a stopped cluster with the key k, whose stores look as if an earlier release
// had left them at a level. Its scheduler learns that level from the stores.
func newOldCluster(t *testing.T, level uint64) *cluster {
	c := newCluster(t)
	c.awaitReady()
	require.NoError(t, c.client().Put(t.Context(), []byte("k"), []byte("old")))
	for _, n := range c.nodes {
		require.NoError(t, n.dir.amend(func(i *ident) { i.level, i.kind = level, kind.Raw }))
	}
	c.closeStores()
	c.loseScheduler()

	for i, config := range c.configs {
		require.Equal(t, level, c.levelOf(i))
		if !feature.Keyspaces.In(level) {
			require.NoError(t, os.Remove(filepath.Join(config.Storage.DataDir, catalogFile)))
		}
	}
	return c
}

func (c *cluster) requireOldKey() {
	c.t.Helper()
	value, _, err := c.client().Get(c.t.Context(), []byte("k"))
	require.NoError(c.t, err)
	require.Equal(c.t, "old", string(value))
}

// rawGet returns the region error with which a store responds to a read.
func rawGet(t *testing.T, n *Node) *errorpb.Error {
	r := n.Store().Regions()[0]
	where := &kvrpcpb.Context{RegionId: r.Id, RegionEpoch: r.RegionEpoch, Peer: region.PeerOn(r, n.StoreID())}
	response, err := n.server.RawGet(t.Context(), &kvrpcpb.RawGetRequest{Context: where, Key: []byte("k")})
	require.NoError(t, err)
	return response.RegionError
}

func TestNewStoresBeginAtTheFloor(t *testing.T) {
	c := newCluster(t)
	for i := range c.configs {
		require.EqualValues(t, feature.Floor, c.levelOf(i))
	}
}

// The stores have never had a catalog, which the replacement scheduler must not take for its loss.
func TestOldClusterReachesTheFloorWhileAStoreIsDown(t *testing.T) {
	c := newOldCluster(t, 0)
	c.startScheduler()
	c.startSome(2)
	c.awaitReady()
	c.requireOldKey()
	require.Equal(t, []uint64{feature.Floor, feature.Floor, 0}, []uint64{c.levelOf(0), c.levelOf(1), c.levelOf(2)})

	// Without the scheduler, the third store hears of the level from the others, but lacks the catalog.
	c.closeStores()
	c.closeScheduler()
	c.startStores()
	wait.Until(t, "the store hears of the floor", c.nodes[2].level.AtFloor)
	require.EqualValues(t, feature.Floor, c.levelOf(2))
	require.Contains(t, rawGet(t, c.nodes[2]).String(), keyspace.AwaitsCatalog)

	c.startScheduler()
	c.awaitReady()
	c.requireOldKey()
}

func TestStoreBelowTheFloorReplicatesButServesNoClient(t *testing.T) {
	const level = feature.Floor - 1
	c := newOldCluster(t, level)
	c.startScheduler()
	pd, err := client.New(t.Context(), []string{c.server.Addr()}, client.Options{})
	require.NoError(t, err)
	defer pd.Close()
	id, err := pd.AllocID(t.Context(), 1)
	require.NoError(t, err)
	port, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer port.Close()
	register := func(release uint64) {
		other := &metapb.Store{Id: id, Address: port.Addr().String(), XXX_unrecognized: kind.Append(kind.AppendLevel(nil, release), kind.Raw)}
		require.NoError(t, pd.PutStore(t.Context(), other))
	}

	conn, err := grpc.NewClient("passthrough:///"+c.server.Addr(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(codec.CallOption()))
	require.NoError(t, err)
	defer conn.Close()
	header := &pdpb.RequestHeader{ClusterId: c.server.ClusterID()}

	register(level)
	c.startStores()
	for _, n := range c.nodes {
		wait.Until(t, "the store replicates, and is unfit to lead", func() bool {
			register(level) // so that it counts as running
			seen, _ := pdpb.NewPDClient(conn).GetStore(t.Context(), &pdpb.GetStoreRequest{Header: header, StoreId: n.StoreID()})
			weakness := fitness.Weakness(extpb.StoreStats(seen.GetStats()).Weakness())
			return n.regions().Regions[0].Leader != 0 && weakness&fitness.BelowFloor != 0
		})
	}
	for i, n := range c.nodes {
		register(level)
		require.Contains(t, rawGet(t, n).String(), keyspace.AwaitsCatalog)
		require.False(t, n.Ready())
		require.Contains(t, fmt.Sprint(n.checks()), feature.TooOld)
		require.EqualValues(t, level, c.levelOf(i))
	}

	register(feature.Floor)
	c.awaitReady()
	c.requireOldKey()
}

// since returns the time from which a store lets watches continue.
func (c *cluster) since(store int) (since uint64) {
	c.t.Helper()
	wait.Until(c.t, "watches are enabled", func() bool {
		since, _ = c.nodes[store].feedsSince(c.t.Context()) // 0 after an error
		return since != 0
	})
	return since
}

// The level says that a catalog may exist, and only the stores' empty copies show that none is lost.
func TestClusterWithoutKeyspacesOutlastsItsScheduler(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	since := c.since(0)
	require.Equal(t, since, c.since(1))
	require.NoError(t, c.client().Put(t.Context(), []byte("k"), []byte("1")))

	c.loseScheduler()
	require.Equal(t, since, c.since(0))
	c.closeStores()
	c.startScheduler()
	c.startStores()
	require.Greater(t, c.since(0), since)
	require.NoError(t, c.client().Put(t.Context(), []byte("k"), []byte("2")))

	// A new store gets the level and the catalog from the replacement.
	fresh, err := Start(t.Context(), Options{Config: newConfig(t, c.server.Addr())})
	require.NoError(t, err)
	c.nodes = append(c.nodes, fresh)
	require.EqualValues(t, feature.Floor, fresh.ident.level)
	c.awaitReady()
}

// granting is a scheduler that puts every level in force.
type granting struct{ *fakeScheduler }

func (granting) RaiseLevel(_ context.Context, wanted uint64) (uint64, error) { return wanted, nil }

// undecidedNode returns a store of a cluster that has no kind yet.
func undecidedNode(t *testing.T) (*Node, *fakeScheduler) {
	s := &fakeScheduler{kind: kind.Undecided}
	n := newNode(t, granting{s})
	n.dir.ident.kind, n.ident.kind = kind.Undecided, kind.Undecided
	n.openGuards()
	return n, s
}

func TestKindAndLevelKeepEachOther(t *testing.T) {
	n, s := undecidedNode(t)
	require.NoError(t, n.level.Reach(t.Context(), 2))
	s.kind = kind.Transactional
	require.ErrorAs(t, n.kind.AdmitSplit(t.Context(), [][]byte{[]byte("raw")}), new(*request.WrongKind))
	text, err := os.ReadFile(n.dir.Join(identFile))
	require.NoError(t, err)
	require.Equal(t, "flotilla store, format 3\ncluster 7569012345678901234\nstore 4\nengine badger\nkind transactional\ncrc32c cc3e8433\n", string(text))
	found, err := decodeIdent(text)
	require.NoError(t, err)
	require.Equal(t, ident{sample.cluster, sample.store, sample.engine, kind.Transactional, 2}, found)

	require.NoError(t, n.register(t.Context(), &metapb.Store{Id: sample.store, Address: "here:1"}))
	fields := s.stores[0].XXX_unrecognized
	require.Equal(t, kind.Transactional, kind.Of(fields))
	require.EqualValues(t, feature.Newest, kind.LevelOf(fields))
	require.EqualValues(t, 2, kind.InForce(fields))
}

func TestKindOrLevelThatCannotBePersistedEndsTheStore(t *testing.T) {
	for name, change := range map[string]func(*Node) bool{
		"kind":  func(n *Node) bool { return n.kind.AdmitSplit(n.ctx, [][]byte{[]byte("raw")}) == nil },
		"level": func(n *Node) bool { return n.level.Reach(n.ctx, feature.Floor) == nil },
	} {
		t.Run(name, func(t *testing.T) {
			n, _ := undecidedNode(t)
			require.NoError(t, os.Mkdir(n.dir.Join(identFile+".tmp"), 0o700))
			require.False(t, change(n))
			require.ErrorContains(t, <-n.Done(), "write STORE")
			require.False(t, change(n))
		})
	}
}

// Level 1 is not recorded, and a level above this release's is recorded as this release's.
func TestNewStoreTakesTheClustersLevel(t *testing.T) {
	for inForce, format := range map[uint64]int{0: 2, 1: 2, 2: 3, feature.Newest + 1: feature.NewestFormat} {
		i, err := identify(t.Context(), &fakeScheduler{kind: kind.Transactional, level: inForce}, openNew(t), Badger, "here:1")
		require.NoError(t, err)
		require.Equal(t, format, i.format(), "level %d", inForce)
		read, err := decodeIdent(i.encode())
		require.NoError(t, err)
		require.Equal(t, i, read)
	}
}

func TestDirectoryOfALaterLevelIsRejected(t *testing.T) {
	later := sample
	later.level = feature.Newest + 1
	_, err := decodeIdent(later.encode())
	require.Equal(t, newerFormat(feature.NewestFormat+1), err)
}
