// Package scanopts has the options of a transactional scan that only Flotilla's own programs need.
// They put them into the field Internal of a Scan of package kv/client.
package scanopts

// Options tell the stores what a scan does not need, and let a backup, an export or a gateway see
// where its pages come from. They are for one goroutine, and a transaction that does not write.
type Options struct {
	// Heads means that the first mvcc.HeadBytes of each value are enough.
	Heads bool

	// Long means that the scan begins with a full page. Other scans begin with short pages, because
	// their callers often stop early.
	Long bool

	// Current means that a scan at a given timestamp continues a scan of the present, so that it must
	// return no key that is long past its deadline.
	Current bool

	// Skip is the number of pairs that the stores may still leave out. Before the scan returns a pair
	// or ends, it subtracts those that they have left out so far.
	Skip uint64

	// Avoid is a store that must not serve the scan, or 0. The scan fails if no other replica can.
	Avoid uint64

	// OnPage, if set, is called in a forward scan after the rows of the previous page, and before those
	// of this one. An error ends the scan.
	OnPage func(Page) error
}

// Page describes one response to a forward scan.
type Page struct {
	From, To []byte // it has all rows of this range; the keys include their keyspace's prefix
	Store    uint64

	// DeletedAt is the time of a range deletion after the scan's timestamp that may have taken rows
	// from the page, or 0.
	DeletedAt uint64
}
