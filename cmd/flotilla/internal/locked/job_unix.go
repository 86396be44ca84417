//go:build unix

package locked

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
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
	otherSignals = []os.Signal{unix.SIGUSR1, unix.SIGUSR2, unix.SIGWINCH}

	// jobControlSignals are caught too, if the command has its own process group.
	jobControlSignals = []os.Signal{unix.SIGCONT, unix.SIGTSTP}
)

// notifyWhileRunning adds the signals that are caught only while the command runs.
func notifyWhileRunning(c chan<- os.Signal) {
	notify(c, otherSignals...)
	if !findsDescendants() {
		notify(c, jobControlSignals...)
	}
}

// An order is a message to the supervisor. It has a Signal, or else a KillAt, as the first one does.
//
// The program may be replaced while flotilla waits for the lock, so the supervisor can be of
// another release. Both must work without the fields after KillAt, and without a report.
type order struct {
	Signal syscall.Signal
	KillAt time.Duration // by systemClock, so that a delayed order gives no extra time

	GroupHasSignal bool // Signal has already reached flotilla's process group
	Terminate      bool // Signal is the SIGTERM for a lost lock

	// These are only in the first order.
	ShareGroup bool          // the command stays in flotilla's process group
	Grace      time.Duration // SIGTERM comes at least this long before KillAt
}

// A report is the supervisor's only message, when all processes have ended.
type report struct {
	Terminated bool // the supervisor has told them to end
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
	witness    *witness
	signals    chan caughtSignal
	ended      chan struct{}
}

type caughtSignal struct {
	signal syscall.Signal
	at     time.Time
}

// startJob starts a job that is killed at limit, and gets SIGTERM at least grace before.
func startJob(argv, environment []string, limit time.Time, grace time.Duration) (*job, error) {
	shareGroup := findsDescendants()
	j, err := startSupervisor(argv, environment, shareGroup)
	if err != nil {
		return nil, fmt.Errorf("start the command's supervisor: %w", err)
	}

	// The witness starts after the supervisor. A signal that it sees before the command exists has
	// therefore reached the supervisor, and is not lost.
	if shareGroup {
		j.witness = startWitness()
	}
	j.send(order{KillAt: systemClock() + time.Until(limit), ShareGroup: shareGroup, Grace: grace})
	go j.passSignalsOn()
	return j, nil
}

func startSupervisor(argv, environment []string, shareGroup bool) (*job, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}

	// The supervisor inherits its socket under the same number. ExtraFiles would replace a
	// descriptor 3 that is meant for the command.
	sockets, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, err
	}
	unix.CloseOnExec(sockets[0])
	ours, theirs := os.NewFile(uintptr(sockets[0]), "orders"), sockets[1]
	defer func() { _ = unix.Close(theirs) }() // the supervisor has its own copy

	c := exec.Command(self, append([]string{supervisorName, strconv.Itoa(theirs)}, argv...)...)
	c.Stdin, c.Stdout, c.Stderr, c.Env = os.Stdin, os.Stdout, os.Stderr, environment
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: !shareGroup}
	if err := c.Start(); err != nil {
		_ = ours.Close() // nothing was written
		return nil, err
	}
	return &job{supervisor: c, orders: ours, signals: make(chan caughtSignal, 64), ended: make(chan struct{})}, nil
}

func (j *job) killAt(limit time.Time) { j.send(order{KillAt: systemClock() + time.Until(limit)}) }

func (j *job) terminate() { j.send(order{Signal: unix.SIGTERM, Terminate: true}) }

// signal never blocks, because its caller must keep postponing the kill.
func (j *job) signal(s os.Signal) {
	if s == unix.SIGTSTP { // see terminal.handleStop
		return
	}

	select {
	case j.signals <- caughtSignal{s.(syscall.Signal), time.Now()}:
	default:
	}
}

func (j *job) passSignalsOn() {
	for {
		select {
		case c := <-j.signals:
			j.send(order{Signal: c.signal, GroupHasSignal: j.witness.saw(c.signal, c.at)})
		case <-j.ended:
			return
		}
	}
}

func (j *job) send(o order) {
	_ = json.NewEncoder(j.orders).Encode(o) // fails only if the supervisor has ended, which wait reports
}

// wait returns the command's exit code as an error, once all processes have ended.
func (j *job) wait() error {
	_ = j.supervisor.Wait() // the state says the same
	close(j.ended)
	j.witness.stop()

	var r report
	_ = json.NewDecoder(j.orders).Decode(&r) // there is none if the command has not started
	_ = j.orders.Close()                     // it has no reader

	status := j.supervisor.ProcessState.Sys().(syscall.WaitStatus)
	switch {
	case r.Terminated:
		return errTerminated
	case status.Exited():
		return command.ChildExit(status.ExitStatus())
	case slices.Contains(endingSignals, os.Signal(status.Signal())):
		// The supervisor catches these signals before it starts the command, so nothing has run.
		return command.EndedBy(status.Signal())
	}
	return errUnsupervised
}
