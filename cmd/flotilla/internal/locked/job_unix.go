//go:build unix

package locked

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

var (
	// endingSignals end the wait for the lock. Later they go to the command.
	endingSignals = []os.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM}

	// otherSignals are caught only while the command runs.
	otherSignals = []os.Signal{unix.SIGUSR1, unix.SIGUSR2, unix.SIGWINCH, unix.SIGCONT, unix.SIGTSTP}
)

// An order is a message to the supervisor. One field is set, and in the first order it is KillAt.
type order struct {
	Signal syscall.Signal
	KillAt time.Duration // by systemClock, so that a delayed order gives no extra time
}

// systemClock reads a monotonic clock that all processes share.
func systemClock() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // fails only for an unknown clock
	return time.Duration(now.Nano())
}

// A job is the command and its descendants.
type job struct {
	supervisor *exec.Cmd
	orders     *os.File
}

// startJob starts a job that is killed at limit.
func startJob(argv, environment []string, limit time.Time) (*job, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	theirs, ours, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = theirs.Close() }() // the supervisor has its own copy

	c := exec.Command(self, append([]string{supervisorName, strconv.Itoa(int(theirs.Fd()))}, argv...)...)
	c.Stdin, c.Stdout, c.Stderr, c.Env = os.Stdin, os.Stdout, os.Stderr, environment
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}

	// The pipe keeps its number. ExtraFiles would replace a descriptor 3 that is meant for the command.
	_, err = unix.FcntlInt(theirs.Fd(), unix.F_SETFD, 0)
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		_ = ours.Close() // nothing was written
		return nil, fmt.Errorf("start the command's supervisor: %w", err)
	}

	j := &job{supervisor: c, orders: ours}
	j.killAt(limit)
	return j, nil
}

func (j *job) killAt(limit time.Time) { j.send(order{KillAt: systemClock() + time.Until(limit)}) }

func (j *job) terminate() { j.signal(unix.SIGTERM) }

func (j *job) signal(s os.Signal) {
	if s != unix.SIGTSTP { // see terminal.handleStop
		j.send(order{Signal: s.(syscall.Signal)})
	}
}

func (j *job) send(o order) {
	_ = json.NewEncoder(j.orders).Encode(o) // fails only if the supervisor has ended, which wait reports
}

// wait returns the command's exit code as an error, once all processes have ended.
func (j *job) wait() error {
	_ = j.supervisor.Wait() // the state says the same
	_ = j.orders.Close()    // it has no reader

	code := j.supervisor.ProcessState.ExitCode()
	if code < 0 {
		return errUnsupervised
	}
	return command.ChildExit(code)
}
