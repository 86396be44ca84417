package embedded_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
)

const damageRows = 3000

// damageCluster is a cluster on Badger whose scrubbers are too slow to find anything.
type damageCluster struct {
	*embedded.Cluster
	dir    string
	data   bulk.Cluster
	family engine.CF
}

func startDamageCluster(t *testing.T, stores int, family engine.CF) *damageCluster {
	if testing.Short() || runtime.GOOS == "windows" {
		t.Skip("starts a cluster, and changes its open files")
	}
	c := &damageCluster{dir: t.TempDir(), family: family}
	var err error
	c.Cluster, err = embedded.Start(t.Context(), embedded.Options{
		Dir: c.dir, Stores: stores, Engine: "badger",
		AdjustStore: func(_ int, o *node.Options) {
			o.Config.Storage.ScrubBytes = 1

			// At this interval, a store that has installed a snapshot flushes its engine. A flush
			// also compacts, so it would replace the table that a test damages, or fail on it.
			o.Config.RaftStore.LogGCInterval = quantity.Duration(time.Hour)
		},
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) }) // a damaged store may have failed
	require.NoError(t, c.WaitReady(t.Context()))

	kv, err := c.Client(t.Context())
	require.NoError(t, err)
	t.Cleanup(kv.Close)
	c.data = bulk.Cluster{KV: kv, Transactional: family == engine.Write}

	var rows []bulk.Row
	for i := range damageRows {
		rows = append(rows, bulk.Row{Key: fmt.Appendf(nil, "user%08d", i), Value: []byte("some value")})
	}
	require.NoError(t, c.data.Write(t.Context(), rows))
	return c
}

// liveTables returns the tables that new reads of a store use. The directory may have others: a
// table that a compaction has replaced stays there until its last reader ends.
func (c *damageCluster) liveTables(t *testing.T, store int) (names []string) {
	dir := filepath.Join(c.dir, fmt.Sprint("store-", store+1), "data")
	file, err := os.Open(filepath.Join(dir, badger.ManifestFilename))
	require.NoError(t, err)
	defer file.Close()

	o := badger.DefaultOptions(dir)
	manifest, _, err := badger.ReplayManifestFile(file, o.ExternalMagicVersion, o)
	require.NoError(t, err)
	for id := range manifest.Tables {
		names = append(names, table.NewFilename(id, dir))
	}
	return names
}

// damage flips a bit in the family of a block's first key, which ends Badger's scans there.
func (c *damageCluster) damage(t *testing.T, store int) (repair func()) {
	e := c.Store(store).Engine()
	wait.Until(t, "the store has all rows", func() bool {
		view := e.Snapshot()
		defer view.Close()
		it := view.Iterator(c.family, engine.IterOptions{})
		defer it.Close()
		rows := 0
		for ok := it.First(); ok; ok = it.Next() {
			rows++
		}
		return rows >= damageRows
	})
	require.NoError(t, e.Flush(t.Context()))

	firstKeys := regexp.MustCompile(fmt.Sprintf(`\x00\x00[^\x00]\x00\x%02xuser0000`, byte(c.family)))
	for _, name := range c.liveTables(t, store) {
		content, err := os.ReadFile(name)
		require.NoError(t, err)
		blocks := firstKeys.FindAllIndex(content, -1)
		if len(blocks) < 10 {
			continue
		}

		file, err := os.OpenFile(name, os.O_WRONLY, 0)
		require.NoError(t, err)
		t.Cleanup(func() { _ = file.Close() })
		set := func(b byte) {
			_, err := file.WriteAt([]byte{b}, int64(blocks[len(blocks)/2][0]+4))
			require.NoError(t, err)
		}
		set(byte(c.family) ^ 0x10)
		return func() { set(byte(c.family)) }
	}
	t.Fatal("no table has the rows")
	return nil
}

func (c *damageCluster) export(ctx context.Context) (rows int, _ error) {
	for _, err := range c.data.Rows(ctx, 0, nil, nil) {
		if err != nil {
			return rows, err
		}
		rows++
	}
	return rows, nil
}

func (c *damageCluster) watch(ctx context.Context) (rows int, _ error) {
	keys := map[string]bool{}
	for e, err := range c.data.KV.Watch(ctx, client.Watch{Contents: true, Raw: !c.data.Transactional}) {
		if err != nil || e.Kind == client.EventResolved {
			return len(keys), err
		}
		if bytes.HasPrefix(e.Key, []byte("user")) {
			keys[string(e.Key)] = true
		}
	}
	return 0, ctx.Err()
}

func (c *damageCluster) count(ctx context.Context) (rows int, _ error) {
	if c.data.Transactional {
		return c.scan(ctx, client.Scan{KeyOnly: true, Verify: true})
	}
	sum, err := c.data.KV.Checksum(ctx, nil, nil)
	return int(sum.Pairs), err
}

func (c *damageCluster) scan(ctx context.Context, s client.Scan) (rows int, _ error) {
	if !c.data.Transactional {
		pairs, err := c.data.KV.Scan(ctx, s)
		return len(pairs), err
	}
	err := c.data.KV.View(ctx, func(tx *client.Tx) error {
		rows = 0
		for _, err := range tx.Range(ctx, s) {
			if err != nil {
				return err
			}
			rows++
		}
		return nil
	})
	return rows, err
}

// With one store, each reader must meet the damage. It may finish only after the repair.
func TestCopiesAndCountsFindNewDamage(t *testing.T) {
	for _, family := range []engine.CF{engine.Raw, engine.Write} {
		c := startDamageCluster(t, 1, family)
		e := c.Store(0).Engine().(*badgerdb.Engine)
		for name, read := range map[string]func(context.Context) (int, error){
			"export": c.export, "watch": c.watch, "count": c.count,
			"backward": func(ctx context.Context) (int, error) { return c.scan(ctx, client.Scan{Reverse: true, Verify: true}) },
		} {
			t.Run(family.String()+"/"+name, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				repair := c.damage(t, 0)

				var rows int
				done := make(chan error, 1)
				go func() {
					var err error
					rows, err = read(ctx)
					done <- err
				}()
				wait.Until(t, "the compaction has ended, or has found the damage", func() bool { return len(done) > 0 || len(e.DamagedRanges()) > 0 })

				repair()
				require.NoError(t, <-done)
				require.Equal(t, damageRows, rows)
			})
		}

		// A page verifies only its own blocks, or a copy would cost the square of a region's size.
		repair := c.damage(t, 0)
		for _, reverse := range []bool{false, true} {
			rows, err := c.scan(t.Context(), client.Scan{Limit: 100, Reverse: reverse, Verify: true})
			require.NoError(t, err)
			require.Equal(t, 100, rows)
		}
		repair()
	}
}

// storeThat returns a store that leads the only region, or one that does not.
func (c *damageCluster) storeThat(t *testing.T, leads bool) (store int) {
	wait.Until(t, "a store has the wanted role", func() bool {
		store = (store + 1) % 3
		regions := c.Store(store).Store().Status().Regions
		return len(regions) == 1 && (regions[0].Role == "leader") == leads
	})
	return store
}

func TestAnExportFromADamagedLeaderContinuesOnAHealthyReplica(t *testing.T) {
	c := startDamageCluster(t, 3, engine.Write)
	c.damage(t, c.storeThat(t, true))

	rows, err := c.export(t.Context())
	require.NoError(t, err)
	require.Equal(t, damageRows, rows)
}

func TestDamageThatNoClientReadsQuarantinesTheReplica(t *testing.T) {
	c := startDamageCluster(t, 3, engine.Raw)
	i := c.storeThat(t, false)
	follower := c.Store(i)
	c.damage(t, i)

	view := follower.Engine().Snapshot()
	require.Error(t, engine.Verify(view, engine.Raw, nil, nil)) // in place of the scrubber
	view.Close()

	wait.Until(t, "the replica is quarantined or gone", func() bool {
		regions := follower.Store().Status().Regions
		return len(regions) == 0 || regions[0].Quarantined != ""
	})
}
