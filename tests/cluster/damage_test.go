package cluster

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// The disk of a store flips bits while it is down: in values, and in what hides rows
// from the engine. The store goes on, its replica is found to be wrong and is replaced,
// and afterwards this store, leading the region, has every row.
func TestFlippedBitsAreFoundAndHealed(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"badger", "pebble"} {
		t.Run(engine, func(t *testing.T) { tellFlippedBits(t, engine) })
	}
}

func tellFlippedBits(t *testing.T, engine string) {
	c, dir := quietOn(t, engine, "FLOTILLA_RAFTSTORE_CONSISTENCY_CHECK_CYCLE=2s", "FLOTILLA_RAFTSTORE_PD_STORE_HEARTBEAT_TICK_INTERVAL=1s")
	kv, err := client.Dial(within(t, 10*time.Second), []string{c.Scheduler.Address}, nil, client.Options{RawOnly: true})
	check(t, err)
	defer kv.Close()
	const rows = 2000
	valueOf := func(i int) []byte { return fmt.Appendf(nil, "value-%05d-%0200d", i, i) }
	for i := range rows {
		check(t, kv.Put(within(t, 10*time.Second), fmt.Appendf(nil, "k%05d", i), valueOf(i)))
	}
	requireAll := func() {
		t.Helper()
		pairs, err := kv.Scan(within(t, 20*time.Second), client.Scan{From: []byte("k"), To: []byte("l"), Limit: rows + 1})
		check(t, err)
		if len(pairs) != rows {
			t.Fatalf("%d rows of %d", len(pairs), rows)
		}
		for i, pair := range pairs {
			if !bytes.Equal(pair.Value, valueOf(i)) {
				t.Fatalf("row %d is %q", i, pair.Value)
			}
		}
	}
	check(t, c.WaitCaughtUp(within(t, 30*time.Second)))

	damaged := c.Stores[2]
	before, err := damaged.StoreStatus(within(t, 10*time.Second))
	check(t, err)
	check(t, damaged.Stop(20*time.Second))
	flipBits(t, filepath.Join(dir, "store-3", "data"), 20)
	check(t, damaged.Restart())
	check(t, damaged.WaitReady(within(t, 30*time.Second)))

	healed := func(r *process.Region) bool { return r.Quarantined == "" && r.Peer != before.Regions[0].Peer }
	wait.NoError(t, "the replica is replaced", func() error {
		requireAll()
		status, err := damaged.StoreStatus(within(t, 10*time.Second))
		if err != nil {
			t.Fatalf("%v\n%s", err, damaged.Tail(40))
		}
		if len(status.Regions) != 1 || !healed(&status.Regions[0]) {
			return fmt.Errorf("%+v\n%s", status.Regions, damaged.Tail(20))
		}
		return nil
	})
	if log := damaged.Tail(1 << 20); !bytes.Contains(log, []byte("replica quarantined")) {
		t.Errorf("the log does not say why:\n%s", log)
	}
	check(t, c.WaitCaughtUp(within(t, 30*time.Second)))
	lead(t, c, before.Regions[0].ID, before.StoreID)
	requireAll()
}

// flipBits spoils rows in the tables of a stopped engine: one bit of a value, or of the
// last digit of a key as Badger has it, before the bytes of the version. That hides the
// row, and Badger does not notice. The first and last rows share their blocks with the
// store's own records, without which it does not start.
func flipBits(t *testing.T, dir string, bits int) {
	t.Helper()
	rng := rand.New(rand.NewPCG(17, 0))
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	check(t, err)
	flipped := 0
	for _, name := range tables {
		table, err := os.ReadFile(name)
		check(t, err)
		for i := range bits {
			at := bytes.Index(table, fmt.Appendf(nil, "value-%05d", 100+rng.IntN(1800)))
			if at < 40 {
				continue
			}
			spoiled := at + rng.IntN(100)
			if version := bytes.Index(table[at-40:at], []byte{0xff, 0xff, 0xff, 0xff, 0xff}); version > 0 && i%2 == 0 {
				spoiled = at - 40 + version - 1
			}
			table[spoiled] ^= 1
			flipped++
		}
		check(t, os.WriteFile(name, table, 0o600))
	}
	if flipped < bits/2 {
		t.Fatalf("only %d bits were flipped in %v", flipped, tables)
	}
}

// lead has a store lead a region.
func lead(t *testing.T, c *process.Cluster, region, store uint64) {
	t.Helper()
	binary, err := process.Binary()
	check(t, err)
	wait.NoError(t, "the leader is transferred", func() error {
		out, err := exec.CommandContext(within(t, 30*time.Second), binary, "region", "transfer",
			strconv.FormatUint(region, 10), strconv.FormatUint(store, 10), "--scheduler", c.Scheduler.Address).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}
