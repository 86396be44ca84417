package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/logstore"
)

// floors opens log and engine of the directory of store 4.
func floors(t *testing.T, dir, kind string) (*Node, error) {
	t.Helper()
	n := &Node{config: DefaultConfig(), log: slog.New(slog.DiscardHandler), base: slog.New(slog.DiscardHandler),
		registry: prometheus.NewRegistry(), done: make(chan error, 1)}
	n.config.Storage.Engine = kind
	var err error
	n.dir, err = openDataDir(dir, kind)
	require.NoError(t, err)
	return n, n.openStorage()
}

// Whatever part of a directory is damaged, the error says which store's it is, where,
// and nothing is started.
func TestDamageNamesTheStoreAndThePlace(t *testing.T) {
	all := func(pattern string, do func(t *testing.T, path string)) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			found, err := filepath.Glob(filepath.Join(dir, pattern))
			require.NoError(t, err)
			require.NotEmpty(t, found)
			for _, path := range found {
				do(t, path)
			}
		}
	}
	remove := func(t *testing.T, path string) { require.NoError(t, os.Remove(path)) }
	scratch := func(t *testing.T, path string) {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for i := range min(64, len(text)) {
			text[i] ^= 0xa5
		}
		require.NoError(t, os.WriteFile(path, text, 0o600))
	}
	for _, c := range []struct {
		name, kind string
		damage     func(t *testing.T, dir string)
		want       string
	}{
		{"log header", Badger, all("log/*.log", scratch), "store 4: log: "},
		{"manifest", Badger, all("data/MANIFEST", scratch), "store 4: data: "},
		{"lost table", Badger, all("data/*.sst", remove), "store 4: data: "},
		{"manifest of pebble", Pebble, all("data/MANIFEST-*", scratch), "store 4: data: "},
		{"lost manifest of pebble", Pebble, all("data/MANIFEST-*", remove), "store 4: data: "},
		{"lost table of pebble", Pebble, all("data/*.sst", remove), "store 4: data: "},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "store")
			d, err := openDataDir(dir, c.kind)
			require.NoError(t, err)
			require.NoError(t, d.claim(ident{cluster: 1, store: 4, engine: c.kind, kind: kind.Raw}))
			d.Close()
			n, err := floors(t, dir, c.kind)
			require.NoError(t, err)
			shown := false
			group := &logstore.Group{}
			group.SetHardState(7, &eraftpb.HardState{Term: 6, Commit: 5})
			require.NoError(t, n.raftLog.Write(group))
			batch := &engine.Batch{}
			batch.Put(engine.Raw, []byte("k"), []byte("v"))
			_, err = n.engine.Write(batch)
			require.NoError(t, err)
			families, err := n.registry.Gather()
			require.NoError(t, err)
			for _, f := range families {
				if f.GetName() == "flotilla_engine_writes_total" {
					require.Equal(t, 1., f.Metric[0].Counter.GetValue())
					shown = true
				}
			}
			require.True(t, shown, "the engine's counts are in /metrics")
			require.NoError(t, n.closeResources())

			c.damage(t, dir)
			n, err = floors(t, dir, c.kind)
			var damaged *datadir.Damaged
			require.ErrorAs(t, err, &damaged)
			require.Equal(t, dir, damaged.Dir)
			require.Contains(t, damaged.What, c.want)
			require.NoError(t, n.closeResources())
		})
	}
}
