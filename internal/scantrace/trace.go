// Package scantrace lets a backup, an export or a gateway see where the pages of its transactional
// scans come from, and read them on another store. As in net/http/httptrace, a context carries that to the
// client, so it is no part of the client's API.
package scantrace

import (
	"context"
)

// Page describes one response to a forward scan.
type Page struct {
	From, To []byte // it has all rows of this range; the keys include their keyspace's prefix
	Store    uint64

	// DeletedAt is the time of a range deletion after the scan's timestamp that may have taken rows
	// from the page, or 0.
	DeletedAt uint64

	// OldStore means that the store's release reports neither such deletions nor damage.
	OldStore bool
}

// Trace applies to the scans of one goroutine.
type Trace struct {
	// Avoid is a store that must not serve the scans, or 0. They fail if no other replica can.
	Avoid uint64

	// Page is called after the rows of the previous page, and before those of this one. An error
	// ends the scan.
	Page func(Page) error
}

type key struct{}

// With returns a context whose scans use a trace.
func With(ctx context.Context, t *Trace) context.Context { return context.WithValue(ctx, key{}, t) }

// From returns the trace of a context, or nil.
func From(ctx context.Context) *Trace {
	t, _ := ctx.Value(key{}).(*Trace)
	return t
}
