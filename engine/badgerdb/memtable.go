package badgerdb

import (
	"math"
	"math/bits"
	"strconv"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// memtable tracks the size of Badger's current memtable. Badger begins to write a full
// one as a table when the next transaction comes, without notice; mayBeFull reports
// when that can happen, and not much earlier.
// REQUIRES of all methods: Engine.writing, or that its holder waits for Badger.
type memtable struct {
	size    int64   // Badger's MemTableSize
	held    filling // of it
	apart   int64   // bytes of the values that it points to
	synced  bool    // these are durable
	rotated bool    // Badger has begun another one, with the transaction under way

	anchored bool // the transaction under way puts the anchor
}

// filling is how far entries fill a memtable and its log.
type filling struct {
	entries int64
	rows    int64 // bytes in the skip list, with towers of average height
	log     int64 // bytes in the log
}

// The overhead of an entry in Badger 4.9.6.
const (
	versionBytes = 8
	nodeBytes    = 16 + 7 + 3 // skl: a node without its tower, its alignment, a value's metadata
	towerBytes   = 6          // 4 for each level; a third of the nodes goes on to the next one
	headBytes    = nodeBytes + 20*4
	entryLog     = 2 + 1 + 4 // memtable.go: the fixed part of a header, the checksum
)

func (f *filling) add(key, value int) {
	key += versionBytes
	f.entries++
	f.rows += int64(key + value + nodeBytes + towerBytes)
	f.log += int64(key + value + entryLog + uvarintBytes(key) + uvarintBytes(value))
}

// end counts the bytes that Badger writes after a transaction: its version in digits,
// in the log alone.
func (f *filling) end(version uint64) {
	var digits [20]byte
	f.log += int64(entryLog + 2 + len("!badger!txn") + versionBytes + len(strconv.AppendUint(digits[:0], version, 10)))
}

func uvarintBytes(n int) int { return (bits.Len64(uint64(n)|1) + 6) / 7 }

// most returns an upper bound of the figure that Badger compares with the size of a
// memtable. Towers are random: all together are further from their mean than the
// allowance less than once in 10^20 memtables.
func (f *filling) most() int64 {
	allowance := int64(35 * math.Sqrt(float64(f.entries))) // ten times the deviation
	return max(f.rows+allowance+headBytes, f.log+valueLogHeader)
}

func (m *memtable) mayBeFull() bool { return m.held.most() >= m.size }

// wrote accounts for a committed transaction.
func (e *Engine) wrote(f filling, apart int64) {
	e.unflushed.Add(f.rows)
	e.inserted.Add(uint64(f.rows))
	e.memtable.wrote(f, apart)
}

func (m *memtable) wrote(f filling, apart int64) {
	if m.rotated {
		m.held, m.apart = filling{}, 0
	}
	m.held.entries += f.entries
	m.held.rows += f.rows
	m.held.log += f.log
	m.apart += apart
	m.synced, m.rotated, m.anchored = false, false, false
}

// checkRotation is called when Badger queues a full memtable for flushing.
func (e *Engine) checkRotation() {
	m := &e.memtable
	m.rotated = true
	switch {
	case !m.anchored:
		_ = e.fail(errors.New("badger rotated a memtable too early: the next one would lack the anchor"))
	case e.blobs == nil:
	case !m.synced:
		_ = e.fail(errors.New("badger rotated a memtable too early: it may point to values that are not durable"))
	case e.writer.parts > 0:
		_ = e.fail(errors.New("badger rotated a memtable too early: a batch would be cut in two"))
	}
}

// makeRoom pads the memtable in proportion to its separated values. Then it rotates the
// memtable if the batch needs several transactions and does not fit.
func (e *Engine) makeRoom(b *engine.Batch) error {
	m := &e.memtable
	if e.blobs == nil || e.last.Load() == 0 {
		return nil
	}
	if missing := m.apart/mostApart - m.held.log; missing >= m.size/fillSteps {
		if _, err := e.fill(missing); err != nil {
			return err
		}
	}
	need := m.held
	need.add(len(anchorKey), anchorBytes)
	for _, op := range b.Ops() {
		need.add(1+len(op.Key), envelopeBytes+e.tableBytes(op.Value))
	}
	big := need.rows-m.held.rows >= e.db.MaxBatchSize() || int64(b.Len())+2 >= e.db.MaxBatchCount()
	if big && need.most() >= m.size-logSlack {
		return e.rotate()
	}
	return nil
}

const (
	// mostApart bounds a memtable's separated values, as a multiple of its size. A higher
	// bound slows the start after a crash, which must write all unflushed data again.
	mostApart = 16

	// fillSteps is in how many steps a memtable is filled up. All at once would hold writers back.
	fillSteps = 64

	// fillVersion is the version of the padding row. With a new version each time, the
	// table would keep them all.
	fillVersion = 1
)

// rotate has Badger begin another memtable, which it does only when one is full.
func (e *Engine) rotate() error {
	for {
		missing := max(0, e.memtable.size-e.memtable.held.log)
		if rotated, err := e.fill(missing/2 + 1); err != nil || rotated {
			return err
		}
	}
}

// fill pads the memtable with up to the given bytes, and reports whether Badger has rotated it.
// The padding overwrites an old version of the anchor, so it takes almost no space in the table,
// and does not widen its range of keys.
func (e *Engine) fill(bytes int64) (rotated bool, err error) {
	return e.writeOwn(fillVersion, make([]byte, min(bytes, badgerMaxInline/2, maxBatchBytes(e.memtable.size)/2)))
}
