// Package client connects stores and clients to the scheduler.
//
// New finds the leader among the given endpoints. Every call goes to the leader at once. If it
// fails, the call waits for a leader and retries, with jittered pauses, until its context ends or a
// time limit passes.
//
// The client asks the leader for the members about once a second, so it learns of those that join
// and forgets those that are removed. If the leader does not respond, the client asks all members
// concurrently until one proves to lead. Calls and streams then leave the former leader at once,
// even if its connection looks healthy. A leader that is only slow keeps them.
//
// If the leader responds only through a follower, all calls and streams go through that follower,
// within three seconds. They return to the direct link once it has worked for a few seconds.
//
// GetTS allocates timestamps; concurrent callers share requests on one stream. Several requests are
// in flight if the scheduler is distant, so that a call waits for about one round trip.
//
// Heartbeats opens the stream for region reports. Its Send never blocks and keeps only the newest
// report of each region. After a reconnect the stream asks the store for all reports again.
//
// Rejected requests return the typed errors of errors.go.
//
// AllocID, PutStore and all reads are safe to repeat. If a response to Bootstrap is lost, the
// retry returns AlreadyBootstrapped; read the first region to learn which store created it.
package client
