package txnsuite

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/tikv/client-go/v2/txnkv"
)

// rows are the keys and values of a large transaction. A value follows from the seed and
// its number, so the suite keeps no copy.
type rows struct {
	prefix string
	n      int
	size   func(i int) int
	seed   uint64
}

func (r rows) key(i int) []byte { return fmt.Appendf(nil, "%s%08d", r.prefix, i) }

// value returns bytes that no engine can compress.
func (r rows) value(i int) []byte {
	random, size := rand.NewPCG(r.seed, uint64(i)), r.size(i)
	value := make([]byte, 0, size+8)
	for len(value) < size {
		value = binary.LittleEndian.AppendUint64(value, random.Uint64())
	}
	return value[:size]
}

func (s *suite) manyKeys(t *testing.T) {
	s.commitRows(t, rows{prefix: "keys/", n: s.keys, size: func(i int) int { return i%300 + 1 }, seed: s.seed})
}

func (s *suite) manyBytes(t *testing.T) {
	s.commitRows(t, rows{prefix: "bytes/", n: 10 * s.megabytes, size: func(int) int { return 100_000 }, seed: s.seed})
}

// largeValues commits values of several MiB. One that is too large is refused at once.
func (s *suite) largeValues(t *testing.T) {
	sizes := []int{1 << 20, 1 << 20, 3 << 20, 1000, 1025}
	s.commitRows(t, rows{prefix: "huge/", n: len(sizes), size: func(i int) int { return sizes[i] }, seed: s.seed})

	txn := s.begin(t)
	check(t, txn.Set([]byte("huge/too huge"), make([]byte, 20<<20)))
	began := time.Now()
	if err := txn.Commit(within(t, 2*time.Minute)); err == nil || time.Since(began) > 20*time.Second {
		t.Errorf("a value of 20 MiB: %v after %v", err, time.Since(began))
	}
	s.put(t, "huge/afterwards", "the client still works")
}

// commitRows commits the rows in one transaction over three regions, and reads them back.
// During the commit another client reads both ends, and must see both or neither.
func (s *suite) commitRows(t *testing.T, r rows) {
	s.split(t, string(r.key(r.n/3)), string(r.key(2*r.n/3)))
	reader, before, txn := open(t, s.settings), s.now(t), s.begin(t)
	for i := range r.n {
		check(t, txn.Set(r.key(i), r.value(i)))
	}
	size, began := txn.Size(), time.Now()
	outcome, ctx := make(chan error, 1), within(t, 5*time.Minute)
	go func() { outcome <- txn.Commit(ctx) }()

	// The locks last for 20 seconds, and the client renews only those of the largest transactions. On a
	// busy machine the commit can take longer, and a reader would then rightly roll it back.
	reading := within(t, 15*time.Second)
	pace := time.NewTicker(50 * time.Millisecond)
	defer pace.Stop()
	for committing := true; committing; {
		select {
		case err := <-outcome:
			check(t, err)
			committing = false
		case <-pace.C:
			ends, err := getValues(reading, reader.begin(t), [][]byte{r.key(0), r.key(r.n - 1)})
			if reading.Err() != nil {
				pace.Stop()
				continue
			}
			if check(t, err); len(ends) == 1 {
				t.Fatal("a reader saw one end of the transaction without the other")
			}
		}
	}
	committed := time.Now()
	r.want(t, reader.GetSnapshot(reader.now(t)), r.n)
	t.Logf("%d keys, %d bytes: committed in %v, read in %v", r.n, size, committed.Sub(began), time.Since(committed))
	r.want(t, reader.GetSnapshot(before), 0)
}

// want expects that a snapshot has exactly the first n rows.
func (r rows) want(t *testing.T, snapshot *txnkv.KVSnapshot, n int) {
	t.Helper()
	it, err := snapshot.Iter([]byte(r.prefix), after(r.prefix))
	check(t, err)
	defer it.Close()
	i := 0
	for ; it.Valid(); i++ {
		if i >= n || !bytes.Equal(it.Key(), r.key(i)) || !bytes.Equal(it.Value(), r.value(i)) {
			t.Fatalf("row %d of %d is wrong: key %q with %d bytes", i, n, it.Key(), len(it.Value()))
		}
		check(t, it.Next())
	}
	if i != n {
		t.Fatalf("%d rows, want %d", i, n)
	}
}
