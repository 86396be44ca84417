// Package worker does a store's background work.
//
// NewReporter sends reports to the scheduler, NewLogKeeper frees log space, and Snapshots
// builds, sends and installs snapshots. They run on the bounded queues of loop.Worker and
// never block a request: a full queue drops the item, and the sender asks again. Measure
// scans a region for its size and split keys, Hash hashes a replica, and Throttle computes
// the rate of writes that the engine can sustain.
//
// The package never touches a peer. Package peer decides which log entries may be deleted.
package worker
