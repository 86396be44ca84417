// Package portmux serves gRPC and HTTP on one port. PD's tools expect that of a scheduler's client
// port, and it gives the gateway a single address.
//
// It tells the protocols apart by a connection's first bytes, and passes the connection to the
// listener of its protocol. A client that sends nothing delays no other, and is disconnected after
// SniffTimeout. The package neither makes the TLS handshake nor checks a caller's role.
package portmux
