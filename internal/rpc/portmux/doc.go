// Package portmux serves gRPC and HTTP on one port. PD's tools expect that of a scheduler's client
// port, and it gives the gateway a single address.
//
// It tells the protocols apart by a connection's first bytes, and passes the connection to the
// listener of its protocol. A client that sends nothing delays no other, and is disconnected after
// SniffTimeout. The package neither makes the TLS handshake nor checks a caller's role.
//
// With [New], every connection of HTTP/2 is gRPC. With [NewMixed], HTTP/2 may also carry plain
// requests, and its first request decides (http2.go). Such a port can also keep gRPC's clients away
// while its server cannot serve them (gate.go).
package portmux
