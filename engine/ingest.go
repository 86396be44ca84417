package engine

import "context"

// RangeIngester is an optional interface of an Engine that can ingest sorted rows as
// tables instead of batches.
type RangeIngester interface {
	// IngestRange replaces the contents of [from, to) of a family with new rows; an empty
	// to is the end of the family. next yields them in ascending order, then io.EOF; its
	// slices are valid until it is called again. Any other error of next ends the ingestion
	// and changes nothing. No other caller may write in the range meanwhile. Concurrent
	// snapshots are not disturbed.
	//
	// It may be interrupted anywhere and repeated. Its effect never becomes durable before
	// earlier batches, and it ends at a sequence number that DurableSeq covers later.
	IngestRange(ctx context.Context, cf CF, from, to []byte,
		next func() (key, value []byte, err error)) (seq uint64, err error)
}
