//go:build unix

package command

import (
	"os"
	"syscall"
)

// typed reports whether the command was typed at a shell, which gives it its own process group. A
// command in a script shares the script's group.
func typed() bool { return syscall.Getpgrp() == os.Getpid() }
