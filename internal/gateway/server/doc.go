// Package server runs a gateway: it opens the port, connects package gateway to the cluster, and
// serves it through httpapi and grpcapi, together with /livez, /readyz and /metrics.
//
// A connection that begins with the preface of HTTP/2 is gRPC, and any other is HTTP/1.1. With TLS the
// server prefers HTTP/1.1, so only clients that offer nothing else, as gRPC's do, get HTTP/2.
//
// Start does not wait for the cluster. The gateway is ready once it has found one, and stays ready,
// because raw requests go on without a scheduler.
package server
