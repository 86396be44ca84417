// Package machine reports the size of the machine, from which servers derive their default limits.
package machine

import (
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Memory returns the bytes of memory of the machine, or of the cgroup if that is less. It returns 0 if
// neither is known.
func Memory() int64 { return memory() }

var memory = sync.OnceValue(func() int64 {
	bytes, err := memlimit.FromSystem()
	if err != nil {
		bytes = 0
	}
	if limit, err := memlimit.FromCgroup(); err == nil && (bytes == 0 || limit < bytes) {
		bytes = limit
	}
	return int64(bytes)
})
