// Package raw serves a store's non-transactional requests: put, get, delete, scan,
// compare-and-swap, time to live and checksum.
//
// Start with KV. Every call names a region (region.Ref). A read takes one
// backend.Snapshot, and a write is one backend.Write. Rows are in the column family
// engine.Raw, under their keys or, for API V2, their encoded keys. Values carry an envelope
// with their expiry (FORMAT.md).
//
// Invariants:
//
//   - An expired value is absent everywhere: in reads, scans, checksums and
//     compare-and-swap. A Sweeper later deletes it, unless a write has replaced it by then.
//   - A scan returns fewer rows than its limit only at the end of the range or region.
//     Clients rely on that, so any other truncation would silently hide data. An oversized
//     response is an error.
//   - A compare-and-swap reads a linearizable view and writes only in that view's term. It
//     holds its latch until the write's outcome is known, even if the caller has left.
//     Otherwise the next one could read a value that the late write then replaces.
//   - Every write holds the latches of its keys in the same way, whether or not its request sets
//     for_cas. So no write takes effect between the read and the write of a compare-and-swap.
//     Plain writes share their latches, and therefore never wait for each other.
//
// Errors are request.Invalid for requests that can never succeed, region errors, and
// engine failures. The package knows neither gRPC nor Raft.
package raw
