package locked

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// These are positions in the result of readStat.
const (
	statParent         = 1
	statIgnoredSignals = 30
)

// findsDescendants reports whether the command's processes can be found without a process group.
// It is false if /proc is missing, or has the ids of another namespace.
func findsDescendants() bool {
	self, _ := os.Readlink("/proc/self")
	return self == strconv.Itoa(os.Getpid())
}

// adoptDescendants makes this process the parent of the command's orphans, so that they remain its
// descendants. It also makes the command die with it.
func adoptDescendants(command *syscall.SysProcAttr) {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // Linux has had it since 3.4
	command.Pdeathsig = unix.SIGKILL
}

// descendants returns the processes below this one, parents first. It can miss a process that
// starts or loses its parent meanwhile. The ids are for immediate use: Linux reuses an id only
// after it has gone through all others.
func descendants() []int {
	if !findsDescendants() {
		return nil
	}

	children := make(map[int][]int)
	entries, _ := os.ReadDir("/proc") // the next call tries again
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		if stat := readStat(pid); len(stat) > statParent {
			parent, _ := strconv.Atoi(stat[statParent])
			children[parent] = append(children[parent], pid)
		}
	}

	found := []int{os.Getpid()}
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i]]...)
		delete(children, found[i])
	}
	return found[1:]
}

// stoppingSignals returns the terminal's signals that would stop this process. signal.Ignored does
// not know whether they were ignored at its start, as they are in a shell's $(...).
func stoppingSignals() (signals []os.Signal) {
	var ignored uint64
	if stat := readStat(os.Getpid()); len(stat) > statIgnoredSignals {
		ignored, _ = strconv.ParseUint(stat[statIgnoredSignals], 10, 64)
	}

	for _, s := range []syscall.Signal{unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU} {
		if ignored&(1<<(s-1)) == 0 {
			signals = append(signals, s)
		}
	}
	return signals
}

// readStat returns the fields after the name in "PID (NAME) STATE PARENT ...". A process that has
// ended has none.
func readStat(pid int) []string {
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
}
