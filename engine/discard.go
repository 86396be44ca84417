package engine

// RangeDiscarder is an optional interface of an Engine that can remove unreadable rows.
type RangeDiscarder interface {
	// DiscardRange removes the rows in [from, to) of a family without reading them; an
	// empty to is the end of the family. The removal is durable at once, possibly before
	// earlier batches, and affects open snapshots. Use it only for rows that are no longer
	// needed.
	DiscardRange(cf CF, from, to []byte) error
}
