// Package server implements a store's network services: gRPC for clients and other stores, HTTP
// for operators.
//
// It decodes, calls and encodes; kv/raw and kv/txn execute the requests. Start with Server (the
// services of tikvpb) and NewStatus (metrics, probes, profiles).
//
// A request arrives as a unary call or inside a BatchCommands stream. Both paths and the access
// policy use one table of commands (raw_commands.go, txn_commands.go, refused_commands.go):
//
//	unary ───────────────────────────────► command ──► kv/raw, kv/txn
//	BatchCommands ──► read ──► workers ─┬► command ──► kv/raw, kv/txn
//	                              │     └► txnGroup ─► txn.Group (small prewrites and commits)
//	                              └─► answers ──► write (one goroutine a stream)
//
// The usual prewrite is small and arrives in a batch. It passes txn_group.go and
// txn.Group.Prewrite, not kvPrewrite.serve, so a new check of prewrites belongs on both paths.
//
// Invariants:
//
//   - Every request id of a stream is answered exactly once, by a response of the
//     request's own kind; a request that cannot be served gets an error.
//   - No command waits for another one of its stream. Single gets, puts and
//     deletes for one region that arrive in one frame are served together, and one
//     worker takes those of many regions (groups.go). A command that waits for a lock
//     leaves its frame and the limits below (lock_waits.go). As an exception, a scan of
//     many deleted keys may wait for another one that is already reading them.
//   - Everything has a limit: commands of a stream, bytes of all requests in
//     service, answers that wait to be sent. A stream is read when there is room for
//     its next frame, and a frame larger than the room is served while it arrives
//     (internal/rpc/arrival, parts.go), unless the version of gRPC does not allow that.
//     A client that waits too long is told that the server is busy.
//   - Every command that concerns keys passes kv/internal/gate, alone or on its way into a group.
//   - An errorpb.Error is made in region_errors.go and nowhere else, a kvrpcpb.KeyError
//     in kv/internal/txnwire.
package server
