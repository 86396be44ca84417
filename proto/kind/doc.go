// Package kind lets stores and the scheduler agree on the kind of data that a cluster holds: raw
// or transactional keys, never both.
//
//	store ── PutStore: level and kind of the store, ─────► scheduler
//	         and a bound of the timestamps it knows
//	store ◄── GetClusterConfig: kind of the cluster ────── scheduler
//	store ── DecideKind: the kind of the first write ────► scheduler
//	store ◄── kind of the cluster, now permanent ───────── scheduler
//
// PD's protocol has no fields for this, so it travels in unknown fields, which protobuf keeps
// and other programs ignore. DecideKind is a method of our own with PD's messages.
package kind

// DecideKind is the full name of the method. It takes a pdpb.GetClusterConfigRequest with
// a kind and returns a pdpb.GetClusterConfigResponse whose cluster has one.
const (
	Service    = "flotilla.Scheduler"
	Method     = "DecideKind"
	DecideKind = "/" + Service + "/" + Method
)
