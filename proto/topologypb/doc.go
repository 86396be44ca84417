// Package topologypb holds the messages and the gRPC stubs of the scheduler's watch of the topology.
//
// Programs in other languages generate their code from topology.proto, which imports kvproto's
// metapb.proto. Programs in Go call WatchTopology of package scheduler/client. After a change of
// the file, `make proto` generates this package again.
package topologypb

// The full names of the service and of its method.
const (
	Service = "flotilla.topology.Topology"
	Watch   = "/" + Service + "/Watch"
)
