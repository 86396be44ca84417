package process

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"
)

// clockTick is the unit of CPU time in /proc/PID/stat on every Linux that Go runs on.
const clockTick = 10 * time.Millisecond

// CPU is the user and system time the process has used so far. Linux only.
func (p *Process) CPU() (time.Duration, error) { return CPU(p.PID()) }

// CPU is the user and system time a process has used so far.
func CPU(pid int) (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	// The name, in brackets, may hold anything; the fields after it are numbers.
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) < 13 {
		return 0, fmt.Errorf("/proc/%d/stat: %q", pid, stat)
	}
	user, err := strconv.ParseInt(string(fields[11]), 10, 64)
	if err != nil {
		return 0, err
	}
	system, err := strconv.ParseInt(string(fields[12]), 10, 64)
	return time.Duration(user+system) * clockTick, err
}

// Memory is the resident set of the process, in bytes. Linux only.
func (p *Process) Memory() (int64, error) {
	kib, err := status(p.PID(), "VmRSS")
	return kib << 10, err
}

// AnonymousMemory is the part of the resident set that no file backs, in bytes: heap and
// stacks, without the pages of mapped files that the kernel can drop. Linux only.
func (p *Process) AnonymousMemory() (int64, error) { return AnonymousMemory(p.PID()) }

// AnonymousMemory is like [Process.AnonymousMemory], for any process.
func AnonymousMemory(pid int) (int64, error) {
	kib, err := status(pid, "RssAnon")
	return kib << 10, err
}

// PeakMemory is the largest resident set that a process has had, in bytes. Linux only.
func PeakMemory(pid int) (int64, error) {
	kib, err := status(pid, "VmHWM")
	return kib << 10, err
}

// DirtiedBytes is the size of the pages of files that the process has changed so far. Linux only.
func (p *Process) DirtiedBytes() (int64, error) { return procNumber(p.PID(), "io", "write_bytes") }

// status is the number in a line of /proc/PID/status.
func status(pid int, name string) (int64, error) { return procNumber(pid, "status", name) }

func procNumber(pid int, file, name string) (int64, error) {
	path := fmt.Sprintf("/proc/%d/%s", pid, file)
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	for line := range bytes.Lines(text) {
		if rest, ok := bytes.CutPrefix(line, []byte(name+":")); ok {
			return strconv.ParseInt(string(bytes.Fields(rest)[0]), 10, 64)
		}
	}
	return 0, fmt.Errorf("%s has no %s", path, name)
}
