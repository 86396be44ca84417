package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/cutfold"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

func longValue(text string) string { return strings.Repeat(text, etcdrow.LongValue) }

// openCompressing returns a store that does what a sequencer does in an upgraded cluster.
func (s *site) openCompressing(name string, o client.Options) etcdSpace {
	o.Keyspace = name
	kv, err := client.Dial(s.t.Context(), []string{s.Endpoint()}, nil, o)
	require.NoError(s.t, err)
	s.t.Cleanup(kv.Close)
	e := etcdSpace{etcdstore.Open(etcdstore.Options{Client: kv, MayCompress: func() bool { return true }}), s.t, kv}
	s.t.Cleanup(e.Close)
	return e
}

func requireHead(t *testing.T, pattern, want string) {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.Len(t, paths, 1)
	text, err := os.ReadFile(paths[0])
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(string(text), want), "%.40s", text)
}

// An earlier release would take compressed rows for damage, and its restore would drop them.
func TestCompressedValuesGiveABackupFormat5(t *testing.T) {
	t.Parallel()
	s, chain, full := newSite(t, true), t.TempDir(), t.TempDir()
	o := ChainOptions{CreateOptions: CreateOptions{Keyspace: "kube"}}
	earlier := s.addEtcd("kube")
	s.increment(chain, o, 0)
	plain := earlier.put("plain", longValue("p"))
	earlier.Close()
	s.increment(chain, o, 1)
	requireHead(t, chain+"/*/layer-00000001", "flotilla layer 4 ")

	compressed := s.openCompressing("kube", client.Options{}).put("compressed", longValue("c"))
	s.increment(chain, o, 2)
	requireHead(t, chain+"/*/layer-00000002", "flotilla layer 5 ")
	s.create(full, o.CreateOptions)
	requireHead(t, full+"/*/manifest", "flotilla backup 5 ")

	for name, url := range map[string]string{"from-chain": chain, "from-full": full} {
		s.mustRestore(url, RestoreOptions{Keyspace: name})
		restored := s.openEtcd(name)
		restored.requireKey("plain", longValue("p"), plain)
		restored.requireKey("compressed", longValue("c"), compressed)
	}
}

// The backup in testdata was written once. Every later release must restore it.
func TestABackupOfFormat5IsRestored(t *testing.T) {
	t.Parallel()
	const dir = "testdata/format5"
	s := newSite(t, true)
	if *writeGolden {
		s.addEtcd("written").Close()
		s.openCompressing("written", client.Options{}).put("k", longValue("golden"))
		s.create(dir, CreateOptions{Keyspace: "written"})
	}
	s.mustRestore(dir, RestoreOptions{Keyspace: "kube"})
	require.True(t, s.catalog().CompressedEtcd, "the cluster must not go back to a release that cannot serve its rows")
	s.openEtcd("kube").requireKey("k", longValue("golden"), 2)
}

func TestAnInterruptedFoldIsWholeInARestoreAndAStandby(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.addEtcd("kube").Close()
	s.SplitTxn(append(keyspace.Txn.Prefix(s.catalog().Named("kube").ID), cutfold.Bound...))
	s.increment(dir, ChainOptions{}, 0)
	wait.Until(t, "the source allows compression", func() bool { return s.catalog().CompressedEtcd })

	var cut cutfold.Cut
	dying := s.openCompressing("kube", client.Options{Protocol: client.TwoPhases, DialOptions: cut.DialOptions()})
	revisions := map[string]int64{}
	for _, key := range []string{"a", "z"} {
		revisions[key] = dying.put(key, longValue(key))
	}
	wait.Until(t, "the fold is interrupted", cut.Happened)
	dying.kv.Close()
	at := s.now()
	s.increment(dir, ChainOptions{}, 1)

	restored, standby := newSite(t, true), newSite(t, true)
	restored.mustRestore(dir, RestoreOptions{})
	standby.standBy(dir, StandbyOptions{})
	standby.reach(at)
	require.True(t, standby.catalog().CompressedEtcd, "the standby must not go back to a release that cannot serve its rows")
	standby.mustPromote(dir, PromoteOptions{})
	for _, copied := range []*site{restored, standby} {
		kube := copied.openEtcd("kube")
		for key, revision := range revisions {
			kube.requireKey(key, longValue(key), revision)
		}
	}
}
