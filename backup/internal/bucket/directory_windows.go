package bucket

import "syscall"

// noSpace are the errors for lack of space: ERROR_HANDLE_DISK_FULL and ERROR_DISK_FULL.
var noSpace = []error{syscall.Errno(39), syscall.Errno(112)}
