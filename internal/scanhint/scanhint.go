// Package scanhint lets a transactional scan tell the stores what it does not need. As in package
// scantrace, a context carries that to the client, so it is no part of the client's API.
//
// Stores of earlier releases ignore the hints, and send everything.
package scanhint

import "context"

// Hints apply to the scans of one goroutine, in a transaction that does not write.
type Hints struct {
	// Heads means that the first mvcc.HeadBytes of each value are enough.
	Heads bool

	// Skip is the number of pairs that the stores may still leave out. Before the scan returns a pair
	// or ends, it subtracts those that they have left out so far.
	Skip uint64

	// Long means that the scan begins with a full page. Other scans begin with short pages, because
	// their callers often stop early.
	Long bool

	// Current means that a scan at a given timestamp continues a scan of the present, so that it must
	// return no key that is long past its deadline.
	Current bool
}

type key struct{}

// With returns a context whose scans use hints.
func With(ctx context.Context, h *Hints) context.Context { return context.WithValue(ctx, key{}, h) }

// From returns the hints of a context, or nil.
func From(ctx context.Context) *Hints {
	h, _ := ctx.Value(key{}).(*Hints)
	return h
}
