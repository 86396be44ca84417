package enginetest

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/flotillakv/flotilla/engine"
)

// Bench measures a store's use of an engine: apply batches, read single rows, scan.
// Rows have keys of 20 and values of 128 bytes.
func Bench(b *testing.B, open func(testing.TB) engine.Engine) {
	for _, rows := range []int{1, 16, 256} {
		b.Run(fmt.Sprintf("write/rows=%d", rows), func(b *testing.B) { benchWrite(b, open(b), rows) })
	}
	e := open(b)
	fill(b, e, benchRows)
	b.Run("get", func(b *testing.B) { benchGet(b, e) })
	b.Run("seek", func(b *testing.B) { benchScan(b, e, 1, engine.IterOptions{}) })
	b.Run("scan=100", func(b *testing.B) { benchScan(b, e, 100, engine.IterOptions{}) })
	b.Run("scan=100/reverse", func(b *testing.B) { benchScan(b, e, 100, engine.IterOptions{Reverse: true}) })
	b.Run("scan=100/keys", func(b *testing.B) { benchScan(b, e, 100, engine.IterOptions{KeyOnly: true}) })
	closeEngine(b, e)
}

const (
	benchRows  = 500_000
	valueBytes = 128
)

func benchKey(buf []byte, n uint64) []byte {
	buf = append(buf[:0], "user:table:r"...)
	return binary.BigEndian.AppendUint64(buf, n)
}

func fill(b *testing.B, e engine.Engine, rows int) {
	value := make([]byte, valueBytes)
	var batch engine.Batch
	for n := range rows {
		batch.Put(engine.Raw, benchKey(nil, uint64(n)), value)
		if batch.Len() == 256 || n == rows-1 {
			if _, err := e.Write(&batch); err != nil {
				b.Fatal(err)
			}
			batch.Reset()
		}
	}
}

func benchWrite(b *testing.B, e engine.Engine, rows int) {
	defer closeEngine(b, e)
	keys, value := make([][]byte, rows), make([]byte, valueBytes)
	var batch engine.Batch
	b.ReportAllocs()
	for b.Loop() {
		batch.Reset()
		for i := range rows {
			keys[i] = benchKey(keys[i], rand.Uint64N(10*benchRows))
			batch.Put(engine.Raw, keys[i], value)
		}
		if _, err := e.Write(&batch); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*rows), "ns/row")
}

func benchGet(b *testing.B, e engine.Engine) {
	var key []byte
	b.ReportAllocs()
	for b.Loop() {
		s := e.Snapshot()
		key = benchKey(key, rand.Uint64N(benchRows))
		if _, found, err := s.Get(engine.Raw, key); err != nil || !found {
			b.Fatal(found, err)
		}
		s.Close()
	}
}

func benchScan(b *testing.B, e engine.Engine, rows int, o engine.IterOptions) {
	var key []byte
	b.ReportAllocs()
	for b.Loop() {
		s := e.Snapshot()
		key = benchKey(key, 100+rand.Uint64N(benchRows-200))
		it := s.Iterator(engine.Raw, o)
		n := 0
		for ok := it.Seek(key); ok && n < rows; ok = it.Next() {
			if _, err := it.Value(); err != nil {
				b.Fatal(err)
			}
			n++
		}
		if err := it.Err(); err != nil {
			b.Fatal(err)
		}
		if err := it.Close(); err != nil {
			b.Fatal(err)
		}
		s.Close()
	}
}

func closeEngine(b *testing.B, e engine.Engine) {
	if err := e.Close(); err != nil {
		b.Fatal(err)
	}
}
