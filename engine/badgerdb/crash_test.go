package badgerdb_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/engine/enginetest"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// disk knows how much of each value file is durable.
type disk struct {
	vfs.FS
	mu     sync.Mutex
	synced map[string]int64
}

func newDisk() *disk { return &disk{FS: vfs.Default, synced: map[string]int64{}} }

func (d *disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, category)
	return &diskFile{File: f, disk: d, name: name}, err
}

func (d *disk) durable(name string) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.synced[name]
}

type diskFile struct {
	vfs.File
	disk *disk
	name string
}

func (f *diskFile) SyncData() error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	f.disk.synced[f.name] = info.Size()
	return nil
}

// crash copies what a power cut would leave of a database that is in use, and opens it: of the
// value files what was synced, with zeroes behind it now and then.
func (d *disk) crash(t testing.TB, e engine.Engine, from, to string, rng *rand.Rand) {
	e.(*badgerdb.Engine).Hold(func() {
		copyTables(t, from, to)
		files, err := filepath.Glob(filepath.Join(to, "*.blob"))
		require.NoError(t, err)
		for _, file := range files {
			name := filepath.Join(from, filepath.Base(file))
			info, err := os.Stat(file)
			require.NoError(t, err)
			require.NoError(t, os.Truncate(file, d.durable(name)))
			if rng.IntN(2) == 0 {
				require.NoError(t, os.Truncate(file, info.Size()))
			}
			d.mu.Lock()
			d.synced[file] = info.Size() // the next life finds it so
			d.mu.Unlock()
		}
	})
}

// TestPowerCutsWhileValuesMove writes long values to few rows, so that value files empty all
// the time, cuts the power and holds what comes back against what was written. Half of the cuts come
// at a random moment, and the others right after a value file was removed.
func TestPowerCutsWhileValuesMove(t *testing.T) {
	testlength.SkipIfShort(t)
	const rows, cuts, mostWrites = 300, 8, 4000
	rng := rand.New(rand.NewPCG(enginetest.Seed(t), 0))
	d := newDisk()
	o := small.WithValues(d)
	dir := filepath.Join(t.TempDir(), "0")
	e := open(t, dir, o)

	type written struct {
		seq   uint64
		row   int
		value string // empty: deleted
	}
	var history []written
	removed := func() bool { return e.(*badgerdb.Engine).ValueFilesRemoved() > 0 }
	for cut := range cuts {
		writes, afterRemoval := 100+rng.IntN(mostWrites-100), cut%4 >= 2
		if afterRemoval {
			writes = mostWrites
		}
		for range writes {
			if afterRemoval && removed() {
				break // what was moved may be no older than this moment
			}
			w := written{row: rng.IntN(rows)}
			if cut%2 == 0 {
				w.row = rng.IntN(rows / 3) // the others stay, and must be moved
			}
			var b engine.Batch
			if rng.IntN(8) == 0 {
				b.Delete(engine.Raw, fmt.Append(nil, w.row))
			} else {
				w.value = longValue(rng, 1000+rng.IntN(12_000))
				b.Put(engine.Raw, fmt.Append(nil, w.row), []byte(w.value))
			}
			w.seq = write(t, e, &b)
			history = append(history, w)
		}
		if afterRemoval {
			wait.Until(t, fmt.Sprintf("cut %d: a value file is removed", cut), removed)
		}
		durable := e.DurableSeq()
		next := filepath.Join(t.TempDir(), "next")
		d.crash(t, e, dir, next, rng)
		require.NoError(t, e.Close())
		require.NoError(t, os.RemoveAll(dir))
		dir, e = next, open(t, next, o)

		require.GreaterOrEqual(t, e.LastSeq(), durable)
		for i := range history {
			if history[i].seq > e.LastSeq() {
				history = history[:i]
				break
			}
		}
		want := map[string]string{}
		for _, w := range history {
			if want[fmt.Sprint(w.row)] = w.value; w.value == "" {
				delete(want, fmt.Sprint(w.row))
			}
		}
		require.Equal(t, len(want), len(contents(t, e)), "cut %d", cut)
		for row, value := range contents(t, e) {
			require.True(t, want[row] == value, "cut %d: row %s is another one", cut, row)
		}
	}
	require.NoError(t, e.Close())
}

func longValue(rng *rand.Rand, length int) string {
	value := make([]byte, length)
	for i := range value {
		value[i] = byte('a' + rng.IntN(26))
	}
	return string(value)
}

// contents are the rows of an engine.
func contents(t testing.TB, e engine.Engine) map[string]string {
	t.Helper()
	view := e.Snapshot()
	defer view.Close()
	it := view.Iterator(engine.Raw, engine.IterOptions{})
	defer func() { require.NoError(t, it.Close()) }()
	found := map[string]string{}
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		require.NoError(t, err)
		found[string(it.Key())] = string(value)
	}
	require.NoError(t, it.Err())
	return found
}
