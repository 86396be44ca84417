//go:build !linux

package process

import "net"

func lookUpSocket(_, _ *net.TCPAddr) (inode uint32, found bool) { return 0, false }
