// Package gateway runs a gateway, the server that offers a cluster's keys over HTTP and plain gRPC.
// It also serves /livez, /readyz and /metrics on the same port.
//
// The package internal/core carries out the requests with kv/client. The packages internal/httpapi
// and internal/grpcapi translate between it and the two protocols. The package internal/etcdapi
// serves etcd's API, on a further port for each keyspace. Such a port comes from the configuration, or
// from the cluster (etcd_ports.go).
//
// A connection that begins with the preface of HTTP/2 is gRPC, and any other is HTTP/1.1. With TLS the
// server prefers HTTP/1.1, so only clients that offer nothing else, as gRPC's do, get HTTP/2.
//
// Start does not wait for the cluster. Once the gateway has found one, it checks its links to the
// scheduler and the stores (links.go), and decides from them whether it is ready (reach.go). Readiness
// is advice for load balancers: a gateway that is not ready still attempts every request.
package gateway
