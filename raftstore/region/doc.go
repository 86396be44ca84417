// Package region provides checks on a region's keys, epoch and peers, an index of
// regions, and the errors with which a store rejects a request.
//
// A region descriptor (metapb.Region) is immutable once published; a change makes a new
// one. Ref identifies the region of a request. The error types are answers, not
// failures: they are matched with errors.As and turned into errorpb in one place
// (kv/server/region_errors.go).
//
// The package does no IO and knows neither Raft nor the engine.
package region
