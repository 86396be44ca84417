//go:build unix

package locked

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// terminal lends the controlling terminal to a command that cannot share flotilla's process group.
// It does so only when the command needs it, because the rest of a pipeline or script then gets
// neither input nor Ctrl-C.
type terminal struct {
	fd    int // negative without a terminal
	owner int // flotilla's process group
	lent  bool
}

func openTerminal() terminal {
	owner, err := unix.Getpgid(os.Getppid())
	if err != nil || owner <= 0 {
		return terminal{fd: -1}
	}

	fd, err := unix.Open("/dev/tty", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return terminal{fd: -1}
	}
	return terminal{fd: fd, owner: owner}
}

// handleStop reports whether the command should continue after a signal has stopped it.
func (t *terminal) handleStop(group int, cause syscall.Signal) bool {
	if cause != unix.SIGTTIN && cause != unix.SIGTTOU {
		return cause == unix.SIGTSTP // Ctrl-Z would either block the waiters or lose the lock
	}

	foreground, err := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	if err != nil {
		return false
	}
	if foreground != t.owner {
		// The shell reports a stopped job. After fg, flotilla passes SIGCONT on, and the command
		// tries again.
		_ = unix.Kill(os.Getppid(), cause)
		return false
	}

	t.lent = unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, group) == nil
	return t.lent
}

func (t *terminal) takeBack() {
	if t.lent {
		_ = unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, t.owner) // fails if either is gone
	}
}
