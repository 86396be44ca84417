// Package gateway runs a gateway, the server that offers a cluster's keys over HTTP and plain gRPC.
// It also serves /livez, /readyz and /metrics on the same port, and /debug/pprof to administrators.
//
// The package internal/core carries out the requests with kv/client. The packages internal/httpapi
// and internal/grpcapi translate between it and the two protocols. The package internal/etcdapi
// serves etcd's API, on a further port for each keyspace. Such a port comes from the configuration, or
// from the cluster (etcd_ports.go).
//
// Every port serves gRPC and JSON, whichever protocols a client offers. A connection that is expected
// to carry only gRPC goes to gRPC's own transport. net/http serves the others, over HTTP/1.1 or HTTP/2,
// and passes their gRPC calls to the same handlers. ADR 0077 has the rules.
//
// Start does not wait for the cluster. Once the gateway has found one, it checks its links to the
// scheduler and the stores (links.go), and decides from them whether it is ready (reach.go). Readiness
// is advice for load balancers: a gateway that is not ready still attempts every request on its own
// port. etcd's clients ask no probe, so a port of etcd's API sends them away if it cannot read its
// keyspace and another gateway may (internal/etcdapi/withdrawal.go).
package gateway
