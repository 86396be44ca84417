//go:build unix && !linux

package locked

import "syscall"

// On these systems, the supervisor knows only the command's process group.

func adoptDescendants(*syscall.SysProcAttr) {}

func killAdopted() {}
