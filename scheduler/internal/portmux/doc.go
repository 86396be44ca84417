// Package portmux serves gRPC and HTTP on one port. It tells them apart by a connection's first
// bytes.
package portmux
