// Package cluster is the scheduler's model of the cluster: its stores, its regions and
// their state.
//
// A Cluster belongs to one term of one leader. Load reads it from storage; registrations,
// removals, Bootstrap and the stores' reports change it. Store and Region values are
// immutable. A change replaces the value, so callers may keep the old one. A View is
// the whole model at one moment.
//
// The stores are the authority on regions, and the scheduler only records their reports.
// The model has two invariants: no two regions overlap, and no region returns to an older
// epoch, term or range. The version of the region that holds a given key only grows, so of
// two overlapping regions the model keeps the one with the larger version.
//
// A store is saved before its registration is acknowledged. A region is saved in the background
// soon after it changes. If a crash loses the change, the next heartbeat restores it; until then
// look-ups return an older descriptor, which costs a client one retry.
//
// The package does not decide where replicas belong and does not speak gRPC.
package cluster
