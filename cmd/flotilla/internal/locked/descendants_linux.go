package locked

import (
	"bytes"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// adoptDescendants makes this process the parent of the command's orphans, so that it finds those
// that have left the process group, as timeout(1) does. It also makes the command die with it.
func adoptDescendants(command *syscall.SysProcAttr) {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // without it, the group is still killed
	command.Pdeathsig = unix.SIGKILL
}

// killAdopted kills the children of this process. The next call finds their children. A child's id
// cannot be reused meanwhile, because only the caller reaps them.
func killAdopted() {
	self := strconv.Itoa(os.Getpid())
	if seen, _ := os.Readlink("/proc/self"); seen != self {
		return // /proc is missing, or has the ids of another namespace
	}

	entries, _ := os.ReadDir("/proc") // the next call tries again
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}

		// The format is "PID (NAME) STATE PARENT ...". A process that has ended has no fields.
		stat, _ := os.ReadFile("/proc/" + entry.Name() + "/stat")
		fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(fields) > 1 && string(fields[1]) == self {
			_ = unix.Kill(pid, unix.SIGKILL) // the caller waits for a process that it may not kill
		}
	}
}
