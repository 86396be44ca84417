package node

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
)

// marked reports whether the directory of a store has the format of level 2.
func marked(t *testing.T, dir string) bool {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, identFile))
	require.NoError(t, err)
	return strings.HasPrefix(string(text), "flotilla store, format 3\n")
}

func TestLevelComesIntoForceWhenAStoreNeedsIt(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	require.NoError(t, c.client().Put(t.Context(), []byte("k"), []byte("1")))
	c.closeStores()
	for _, config := range c.configs {
		require.False(t, marked(t, config.Storage.DataDir), "no store has needed it")
	}

	c.startSome(2) // the third store is down
	wait.Until(t, "the level is in force", c.nodes[0].needs(feature.AsyncCommit))
	require.NoError(t, c.client().Put(t.Context(), []byte("k"), []byte("2")))
	require.True(t, marked(t, c.configs[0].Storage.DataDir))
	require.True(t, marked(t, c.configs[1].Storage.DataDir), "it has heard from the first store")
	require.False(t, marked(t, c.configs[2].Storage.DataDir))

	// Without the scheduler, the stores keep what they knew and tell the third.
	c.scheduler.RecoverClusterID = c.server.ClusterID()
	c.closeStores()
	c.closeScheduler()
	c.startStores()
	require.True(t, c.nodes[0].level.Has(feature.AsyncCommit))
	wait.Until(t, "the third store has the level", c.nodes[2].has(feature.AsyncCommit))
	require.True(t, marked(t, c.configs[2].Storage.DataDir))

	// A replacement scheduler learns the level, and tells a new store.
	c.scheduler.DataDir += "-new"
	c.startScheduler()
	wait.Until(t, "the store has registered", c.nodes[0].registered.Load)
	config := newConfig(t, c.server.Addr())
	fresh, err := Start(t.Context(), Options{Config: config})
	require.NoError(t, err)
	c.nodes = append(c.nodes, fresh)
	require.True(t, marked(t, config.Storage.DataDir))
}

func TestFirstPessimisticLockRaisesTheLevel(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	key := []byte("k")
	lock := &kvrpcpb.PessimisticLockRequest{
		StartVersion: 1, ForUpdateTs: 1, PrimaryLock: key, Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_PessimisticLock, Key: key}},
	}
	wait.Until(t, "the level admits the lock", func() bool { // the request names no region, which is checked after the level
		response, err := c.nodes[0].server.KvPessimisticLock(t.Context(), lock)
		return err == nil && response.RegionError.GetRegionNotFound() != nil
	})
	text, err := os.ReadFile(filepath.Join(c.configs[0].Storage.DataDir, identFile))
	require.NoError(t, err)
	require.Contains(t, string(text), "flotilla store, format 4\n")
}

// since returns the time from which a store lets watches continue.
func (c *cluster) since(store int) (since uint64) {
	c.t.Helper()
	wait.Until(c.t, "the store serves feeds", func() bool {
		since, _ = c.nodes[store].feedsSince(c.t.Context()) // 0 after an error
		return since != 0
	})
	return since
}

// The level of watches includes that of keyspaces, although this cluster has never had a catalog.
func TestLevelOfWatchesOutlastsTheScheduler(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	since := c.since(0)
	require.Equal(t, since, c.since(1))
	text, err := os.ReadFile(filepath.Join(c.configs[0].Storage.DataDir, identFile))
	require.NoError(t, err)
	require.Contains(t, string(text), "flotilla store, format 6\n")
	require.NoError(t, c.client().Put(t.Context(), []byte("k"), []byte("1")))

	c.scheduler.RecoverClusterID = c.server.ClusterID()
	c.closeScheduler()
	require.Equal(t, since, c.since(0))
	c.scheduler.DataDir += "-new"
	c.closeStores()
	c.startScheduler()
	c.startStores()
	require.Greater(t, c.since(0), since)
	require.NoError(t, c.client().Put(t.Context(), []byte("k"), []byte("2")))
}

// granting is a scheduler that puts every level in force.
type granting struct{ *fakeScheduler }

func (granting) RaiseLevel(_ context.Context, wanted uint64) (uint64, error) { return wanted, nil }

// undecidedNode returns a store of a cluster that has no kind yet, and that requests levels.
func undecidedNode(t *testing.T) (*Node, *fakeScheduler) {
	s := &fakeScheduler{kind: kind.Undecided}
	n := newNode(t, granting{s})
	n.dir.ident.kind, n.ident.kind = kind.Undecided, kind.Undecided
	n.openGuards()
	n.tasks.Go(func() { n.level.Run(n.ctx) })
	t.Cleanup(n.tasks.Wait)
	return n, s
}

func TestKindAndLevelKeepEachOther(t *testing.T) {
	n, s := undecidedNode(t)
	wait.Until(t, "the level is in force", n.needs(feature.AsyncCommit))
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
		"level": func(n *Node) bool { return n.level.Need(feature.AsyncCommit) },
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
