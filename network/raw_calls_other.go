//go:build !linux || race

package network

import "net"

// WithRawCalls returns the connection as it is. The race detector needs the calls of package net, which
// tell it that a read follows a write.
func WithRawCalls(c net.Conn) net.Conn { return c }
