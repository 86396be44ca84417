//go:build unix

package network

import (
	"math"
	"os"
	"syscall"
)

// FileLimit returns how many descriptors this process may have open, 0 if it cannot be
// known. Go has raised the soft limit to the hard one when the process started.
func FileLimit() int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return int(min(uint64(limit.Cur), math.MaxInt32)) // its type differs between systems
}

// openFiles returns how many descriptors are open, 0 if that cannot be known.
func openFiles() int {
	dir, err := os.Open("/dev/fd")
	if err != nil {
		return 0
	}
	defer dir.Close() // it is read only
	names, _ := dir.Readdirnames(-1)
	return max(0, len(names)-1) // without dir
}
