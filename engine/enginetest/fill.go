package enginetest

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/engine"
)

// BenchFill measures the cost of filling an engine: an iteration writes a mebibyte of
// values, half of them to new keys in random order and half over older ones, so
// -benchtime 4096x writes 4 GiB.
func BenchFill(b *testing.B, open func(testing.TB) engine.Engine) {
	for _, size := range []int{128, 1 << 10, 16 << 10} {
		b.Run(fmt.Sprintf("value=%d", size), func(b *testing.B) { benchFill(b, open(b), size) })
	}
}

// fillRows is how many rows a batch has, at most: about as many as a busy store applies at once.
const fillRows = 64

func benchFill(b *testing.B, e engine.Engine, valueSize int) {
	r := rand.New(rand.NewPCG(1, 1))
	value := make([]byte, valueSize)
	var key []byte
	var batch engine.Batch
	var longest time.Duration
	cpu, disk, next := cpuTime(), diskBytes(), uint64(0)
	for b.Loop() {
		for written := 0; written < 1<<20; {
			batch.Reset()
			for ; batch.Len() < fillRows && written < 1<<20; written += valueSize {
				n := next
				if next%2 == 1 {
					n = r.Uint64N(next)
				}
				next++
				for i := 0; i < valueSize; i += 8 {
					binary.LittleEndian.PutUint64(value[i:], r.Uint64())
				}
				key = benchKey(key, n*0x9e3779b97f4a7c15) // odd, so no two are equal
				batch.Put(engine.Raw, append([]byte(nil), key...), append([]byte(nil), value...))
			}
			began := time.Now()
			if _, err := e.Write(&batch); err != nil {
				b.Fatal(err)
			}
			longest = max(longest, time.Since(began))
		}
	}
	bytes := float64(b.N) * (1 << 20)
	b.SetBytes(1 << 20)
	b.ReportMetric((cpuTime()-cpu).Seconds()/bytes*(1<<30), "cpu-s/GiB")
	b.ReportMetric((diskBytes()-disk)/bytes, "written/byte")
	b.ReportMetric(float64(longest.Milliseconds()), "longest-ms")
	b.ReportMetric(processFigure("/proc/self/status", "RssAnon")/1024, "anon-MiB")
	b.ReportMetric(float64(e.Stats().DiskBytes)/(1<<20), "disk-MiB")
	readFilled(b, e)
	closeEngine(b, e)
}

// readFilled measures a scan of a tenth of the written data, as a snapshot or a check
// of a region reads it.
func readFilled(b *testing.B, e engine.Engine) {
	s := e.Snapshot()
	defer s.Close()
	it := s.Iterator(engine.Raw, engine.IterOptions{Upper: benchKey(nil, 1<<64/10)})
	began, used, bytes := time.Now(), cpuTime(), 0
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			b.Fatal(err)
		}
		bytes += len(value)
	}
	if err := errors.Join(it.Err(), it.Close()); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(bytes)/(1<<20)/time.Since(began).Seconds(), "scan-MiB/s")
	b.ReportMetric((cpuTime()-used).Seconds()/float64(bytes)*(1<<30), "scan-cpu-s/GiB")
}

// cpuTime returns the user and system time of this process.
func cpuTime() time.Duration {
	text, _ := os.ReadFile("/proc/self/stat") // Linux alone has it
	_, after, _ := strings.Cut(string(text), ") ")
	fields := strings.Fields(after)
	if len(fields) < 13 {
		return 0
	}
	var user, system time.Duration
	_, _ = fmt.Sscan(fields[11]+" "+fields[12], &user, &system)
	return (user + system) * 10 * time.Millisecond // ticks
}

// diskBytes returns the bytes that this process has written or will write to disk:
// pages that it made dirty through files and maps, without those that were deleted
// before. Linux may keep several pages as one, and then counts all of them for each; so
// the figure is too high where bytes are appended and synced little by little.
func diskBytes() float64 {
	return processFigure("/proc/self/io", "write_bytes") - processFigure("/proc/self/io", "cancelled_write_bytes")
}

// processFigure returns a named figure from a Linux /proc file; 0 on other systems.
func processFigure(path, name string) (n float64) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		if figure, ok := strings.CutPrefix(line, name+":"); ok {
			_, _ = fmt.Sscan(figure, &n)
		}
	}
	return n
}
