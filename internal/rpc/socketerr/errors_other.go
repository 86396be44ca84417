//go:build !windows

package socketerr

import "syscall"

// The errors of listening and connecting.
const (
	AddrInUse        = syscall.EADDRINUSE
	AddrNotAvailable = syscall.EADDRNOTAVAIL
	ConnRefused      = syscall.ECONNREFUSED
	TimedOut         = syscall.ETIMEDOUT
)
