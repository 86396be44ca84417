package badgerdb

import (
	"github.com/dgraph-io/badger/v4/skl"

	"github.com/flotillakv/flotilla/engine"
)

// limits ensure that a batch always fits a Badger transaction, together with the engine's overhead.
type limits struct {
	engine.Limits
	pieceBytes int // longest value that is stored whole, and longest piece

	txnBytes, txnCount int // Badger's, exclusive
}

const (
	// entryBytes is the size of a stored entry in a transaction besides the user's key and
	// value: family, envelope, Badger's own estimate.
	entryBytes = 1 + envelopeBytes + 12

	mostOps      = 32 << 10
	mostKeyBytes = 16 << 10
	mostPiece    = 512 << 10
)

// Limits returns the batch limits of a new engine with these options. An older
// directory's limits are no lower.
func (o Options) Limits() engine.Limits {
	o = o.withDefaults()
	bytes := maxBatchBytes(o.memtableSize(true))
	return limitsOf(memtableParts*int(bytes), memtableParts*int(bytes/int64(skl.MaxNodeSize))).Limits
}

// limitsOf derives the batch limits from Badger's limits on bytes and entries.
func limitsOf(txnBytes, txnCount int) limits {
	l := limits{txnBytes: txnBytes, txnCount: txnCount}
	l.BatchOps = min(mostOps, l.txnCount/2)
	l.KeyBytes = min(mostKeyBytes, l.txnBytes/256)
	l.pieceBytes = min(mostPiece, l.txnBytes/16)

	// A value cut into pieces is longer than one piece, so there are at most twice
	// as many pieces as would fill the batch, and one description for each value.
	mostPieces := 3 * l.txnBytes / l.pieceBytes
	l.BatchBytes = l.txnBytes - (l.BatchOps+2)*entryBytes - mostPieces*(l.KeyBytes+pieceKeyBytes+entryBytes)
	return l
}

// pieceKeyBytes is the overhead of a piece's key, or of the description of a value in
// pieces, beyond the value's own key.
const pieceKeyBytes = 20

// piecesOf returns into how many pieces a value is cut; 0: it is stored whole.
func (l limits) piecesOf(value []byte) int {
	if len(value) <= l.pieceBytes {
		return 0
	}
	return (len(value) + l.pieceBytes - 1) / l.pieceBytes
}

// spare returns the room left in a transaction that holds the batch.
func (l limits) spare(b *engine.Batch) (bytes, count int) {
	bytes = l.txnBytes - b.Bytes() - (b.Len()+2)*entryBytes
	count = l.txnCount - (b.Len() + 2)
	for _, op := range b.Ops() {
		if n := l.piecesOf(op.Value); n > 0 {
			bytes -= (n + 1) * (len(op.Key) + pieceKeyBytes + entryBytes)
			count -= n
		}
	}
	return bytes, count
}
