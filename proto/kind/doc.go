// Package kind lets stores and the scheduler agree on what a cluster may hold: its kind of data,
// raw or transactional keys but never both, and its feature level.
//
//	store ── PutStore: level and kind of the store, the ──► scheduler
//	         level in force, a bound of its timestamps
//	store ◄── GetClusterConfig: kind, level in force ────── scheduler
//	store ── DecideKind: the kind of the first write ─────► scheduler
//	store ◄── kind of the cluster, now permanent ────────── scheduler
//	store ── RaiseLevel: the level that it needs ─────────► scheduler
//	store ◄── level in force, raised if all stores have it  scheduler
//	store ── Raft stream: level in force, then messages ──► store
//
// PD's protocol has no fields for this, so it travels in unknown fields, which protobuf keeps
// and other programs ignore. DecideKind and RaiseLevel are methods of our own with PD's messages.
package kind

// DecideKind and RaiseLevel are the full names of the methods. They take a
// pdpb.GetClusterConfigRequest with a kind or a level, and return a pdpb.GetClusterConfigResponse.
const (
	Service    = "flotilla.Scheduler"
	DecideKind = "/" + Service + "/DecideKind"
	RaiseLevel = "/" + Service + "/RaiseLevel"

	// EnableFeeds has the same messages. It raises the level that watches of transactional keys need,
	// and returns the time from which regions record their range deletions (TimestampOf).
	EnableFeeds = "/" + Service + "/EnableFeeds"
)
