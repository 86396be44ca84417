// Package phase measures where a request spends its time in a store.
//
// A request is in exactly one phase at any moment, so the phases add up to its total time. The
// server begins a Trace, which travels as the request's context, and with its write. Code that is
// about to wait enters a phase:
//
//	defer phase.From(ctx).Enter(phase.Latch).Resume()
//
// Work that no client has requested has no trace, and reads no clock here. The same holds for
// the simulator. Nothing in this package allocates, or takes a lock that requests share.
package phase
