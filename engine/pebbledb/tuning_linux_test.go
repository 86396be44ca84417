package pebbledb

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// BenchmarkTuning compares settings of pebble. An iteration writes a mebibyte of JSON, so
// -benchtime 4096x writes 4 GiB. The data is then read with caches of several sizes.
func BenchmarkTuning(b *testing.B) {
	valuesOnly := valueFilesOnly()
	for _, c := range []struct {
		name        string
		upper, last *block.CompressionProfile // of the levels
		compactions int
		cachesMiB   []int64
	}{
		{"none", block.NoCompression, block.NoCompression, 2, []int64{32, 1024}},
		{"snappy", block.SnappyCompression, block.SnappyCompression, 2, []int64{32, 256, 1024}},
		{"minlz", block.MinLZCompression, block.MinLZCompression, 2, []int64{32}},
		{"values", valuesOnly, valuesOnly, 2, []int64{32}},
		{"last-level", valuesOnly, block.SnappyCompression, 2, []int64{32}},
		{"zstd", block.BalancedCompression, block.BalancedCompression, 2, []int64{32}},
		{"compactions=1", valuesOnly, block.SnappyCompression, 1, nil},
		{"compactions=4", valuesOnly, block.SnappyCompression, 4, nil},
	} {
		b.Run(c.name, func(b *testing.B) {
			dir := b.TempDir()
			open := func(o Options) *Engine {
				e := newEngine(dir, o)
				require.NoError(b, e.open(dir, func(p *pebble.Options) {
					settings := pebble.UniformDBCompressionSettings(c.upper)
					settings.Levels[lastLevel] = c.last
					p.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return settings })
					p.CompactionConcurrencyRange = func() (int, int) { return 1, c.compactions }
				}))
				return e
			}

			e := open(Options{})
			keys := fillWithJSON(b, e)
			require.NoError(b, e.Close())

			for _, size := range c.cachesMiB {
				e := open(Options{CacheBytes: size << 20, ReadOnly: true})
				measureReads(b, e, keys)
				require.NoError(b, e.Close())
			}
		})
	}
}

// BenchmarkReclaim writes like BenchmarkTuning, and deletes seven of eight rows, as the collection
// of old versions does. It measures how soon the engine frees two thirds of its space by itself.
func BenchmarkReclaim(b *testing.B) {
	opened, err := Open(b.TempDir(), Options{})
	require.NoError(b, err)
	e := opened.(*Engine)
	keys := fillWithJSON(b, e)
	before := e.Stats().DiskBytes

	for n := uint64(0); n < keys; n += 8 {
		var batch engine.Batch
		for i := range uint64(7) {
			batch.Delete(engine.Raw, scatteredKey(n+i))
		}
		_, err := e.Write(&batch)
		require.NoError(b, err)
	}

	began := time.Now()
	wait.Until(b, "two thirds of the space are free", func() bool { return e.Stats().DiskBytes < before/3 })
	b.ReportMetric(time.Since(began).Seconds(), "reclaim-s")
	require.NoError(b, e.Close())
}

// jsonText returns records with repeated names, random identifiers and random numbers.
func jsonText(r *rand.Rand, size int) (text []byte) {
	states := []string{"Pending", "Running", "Succeeded", "Failed"}
	for len(text) < size {
		text = fmt.Appendf(text, `{"uid":"%016x","name":"worker-%d","created":%d,"status":{"phase":%q,"field%02d":%d}},`,
			r.Uint64(), r.IntN(1e5), 1.7e9+r.IntN(1e8), states[r.IntN(len(states))], r.IntN(100), r.IntN(1e3))
	}
	return text
}

// scatteredKey returns the nth key. The factor is odd, so no two keys are equal.
func scatteredKey(n uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte("/registry/objects/"), n*0x9e3779b97f4a7c15)
}

// fillWithJSON writes new keys in random order, and returns their number. A quarter of the values
// have 2 to 8 KiB, and the others 100 to 700 bytes. The figures include emptying level 0, so that
// all settings have done the same work.
func fillWithJSON(b *testing.B, e *Engine) (keys uint64) {
	r := rand.New(rand.NewPCG(1, 1))
	text := jsonText(r, 16<<20)
	began, writtenBefore := processTime(b), writtenBytes(b)

	var batch engine.Batch
	var bytes, wanted, layers int
	for b.Loop() {
		for wanted += 1 << 20; bytes < wanted; batch.Reset() {
			for range 64 {
				size := 100 + r.IntN(600)
				if r.IntN(4) == 0 {
					size = 2<<10 + r.IntN(6<<10)
				}
				batch.Put(engine.Raw, scatteredKey(keys), text[r.IntN(len(text)-size):][:size])
				keys++
			}
			_, err := e.Write(&batch)
			require.NoError(b, err)
			bytes += batch.Bytes()
		}
		layers = max(layers, e.Layers())
	}
	_, err := e.compactDown(b.Context(), func(_ levels, level int, _ table) bool { return level == 0 })
	require.NoError(b, err)
	require.NoError(b, e.Settle())

	b.ReportMetric((processTime(b)-began).Seconds()/float64(bytes)*(1<<30), "cpu-s/GiB")
	b.ReportMetric((writtenBytes(b)-writtenBefore)/float64(bytes), "written/byte")
	b.ReportMetric(float64(e.Stats().DiskBytes)/float64(bytes), "space/byte")
	b.ReportMetric(float64(layers), "most-layers")
	return keys
}

// measureReads reports the CPU time of three kinds of reads, each after as many to fill the cache.
func measureReads(b *testing.B, e *Engine, keys uint64) {
	s := e.Snapshot()
	defer s.Close()
	r := rand.New(rand.NewPCG(2, 2))
	zipf := rand.NewZipf(r, 1.01, 100, keys-1)

	get := func(n uint64) {
		if _, found, err := s.Get(engine.Raw, scatteredKey(n)); !found {
			b.Fatalf("key %d is missing: %v", n, err)
		}
	}
	scan := func(n uint64) {
		it := s.Iterator(engine.Raw, engine.IterOptions{Lower: scatteredKey(n)})
		for ok, rows := it.First(), 0; ok && rows < 100; ok, rows = it.Next(), rows+1 {
			_, err := it.Value()
			require.NoError(b, err)
		}
		require.NoError(b, it.Close())
	}
	measure := func(name string, times int, read func()) {
		for range times {
			read()
		}
		began := processTime(b)
		for range times {
			read()
		}
		each := float64((processTime(b) - began).Microseconds()) / float64(times)
		b.ReportMetric(each, fmt.Sprintf("%dMiB-%s-cpu-µs", e.opts.CacheBytes>>20, name))
	}

	measure("hot-scan", 2000, func() { scan(r.Uint64N(500)) })
	measure("zipf-get", 100_000, func() { get(zipf.Uint64()) })
	measure("uniform-get", 50_000, func() { get(r.Uint64N(keys)) })
}

// processTime returns the user and system time of this process.
func processTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// writtenBytes returns the bytes that this process has passed to write calls.
func writtenBytes(b *testing.B) (written float64) {
	text, err := os.ReadFile("/proc/self/io")
	require.NoError(b, err)
	_, err = fmt.Sscanf(string(text), "rchar: %f\nwchar: %f", new(float64), &written)
	require.NoError(b, err)
	return written
}
