//go:build unix && !linux

package locked

import (
	"os"
	"syscall"
)

// On these systems, the supervisor knows only the command's process group.

func findsDescendants() bool { return false }

func adoptDescendants(*syscall.SysProcAttr) {}

func descendants() []int { return nil }

func stoppingSignals() []os.Signal { return nil }
