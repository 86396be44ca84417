package socketerr

import "golang.org/x/sys/windows"

// The errors of listening and connecting.
const (
	AddrInUse        = windows.WSAEADDRINUSE
	AddrNotAvailable = windows.WSAEADDRNOTAVAIL
	ConnRefused      = windows.WSAECONNREFUSED
	TimedOut         = windows.WSAETIMEDOUT
)
