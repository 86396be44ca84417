//go:build !windows

package bucket

import "syscall"

// noSpace are the errors for lack of space.
var noSpace = []error{syscall.ENOSPC, syscall.EDQUOT}
