// Package gateway runs a gateway, the server that offers a cluster's keys over HTTP and plain gRPC.
// It also serves /livez, /readyz and /metrics on the same port.
//
// The package internal/core carries out the requests with kv/client. The packages internal/httpapi
// and internal/grpcapi translate between it and the two protocols.
//
// A connection that begins with the preface of HTTP/2 is gRPC, and any other is HTTP/1.1. With TLS the
// server prefers HTTP/1.1, so only clients that offer nothing else, as gRPC's do, get HTTP/2.
//
// Start does not wait for the cluster. The gateway is ready once it has found one, and stays ready,
// because raw requests go on without a scheduler.
package gateway
