// Package client connects stores and clients to the scheduler.
//
// New finds the leader among the given endpoints and remembers the addresses that the members
// advertise. Every call goes to the leader at once. If the leader does not respond, the call finds
// the new one and retries until its context ends or a time limit passes.
//
// GetTS allocates timestamps; concurrent callers share one request on one stream. Heartbeats opens
// the stream for region reports. Its Send never blocks and keeps only the newest report of each
// region. After a reconnect the stream asks the store for all reports again.
//
// Rejected requests return the typed errors of errors.go.
//
// AllocID, PutStore and all reads are safe to repeat. If a response to Bootstrap is lost, the
// retry returns AlreadyBootstrapped; read the first region to learn which store created it.
package client
