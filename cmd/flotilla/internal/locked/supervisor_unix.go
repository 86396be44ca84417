//go:build unix

package locked

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

const (
	supervisorName = "lock-supervisor"

	// leftoverTime is how long processes may outlive the command, for example to flush its output.
	leftoverTime = 5 * time.Second

	// checkInterval paces the search for processes whose end causes no SIGCHLD.
	checkInterval = 10 * time.Millisecond
)

// HiddenCommands returns the commands that flotilla lock runs itself.
func HiddenCommands(con *command.Console) []*cobra.Command {
	return []*cobra.Command{{
		Use: supervisorName, Hidden: true, DisableFlagParsing: true, Args: cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			pipe, err := strconv.Atoi(args[0])
			if err != nil {
				return command.Usage(err)
			}

			unix.CloseOnExec(pipe)
			return supervise(con, readOrders(os.NewFile(uintptr(pipe), "orders")), args[1:])
		},
	}}
}

// readOrders returns a channel that is closed when flotilla has died.
func readOrders(pipe *os.File) <-chan order {
	orders := make(chan order)
	go func() {
		defer close(orders)

		decoder := json.NewDecoder(pipe)
		for {
			var o order
			if decoder.Decode(&o) != nil {
				return
			}
			orders <- o
		}
	}()
	return orders
}

// supervisor is the parent of the command.
type supervisor struct {
	pid      int // of the command and its process group
	terminal terminal
	killAt   time.Duration // by systemClock

	exited   time.Time // zero while the command runs
	exitCode int
}

// supervise runs a command until all its processes have ended.
func supervise(con *command.Console, orders <-chan order, argv []string) error {
	// A service manager signals every process, and flotilla passes its own signal on.
	notify(make(chan os.Signal, 1), slices.Concat(endingSignals, otherSignals)...)
	children := make(chan os.Signal, 1)
	signal.Notify(children, unix.SIGCHLD)

	s := &supervisor{killAt: (<-orders).KillAt, terminal: openTerminal()}
	if systemClock() >= s.killAt {
		return errors.New("the command was not started, because the lock may have expired")
	}

	runtime.LockOSThread() // Linux ties the command to the thread that starts it
	c := exec.Command(argv[0], argv[1:]...)
	c.Stdin, c.Stdout, c.Stderr, c.Env = os.Stdin, os.Stdout, os.Stderr, inherited
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	adoptDescendants(c.SysProcAttr)
	err := c.Start()

	// This lets a background process use the terminal. The command must not inherit it.
	signal.Ignore(unix.SIGTTOU)
	if err != nil {
		return err
	}
	s.pid = c.Process.Pid
	defer s.terminal.takeBack()

	s.follow(orders, children)
	if s.leftoversAreDue() {
		con.Notef("killed the processes that the command left behind, which would have run without the lock")
	}
	return command.ChildExit(s.exitCode)
}

// follow carries out orders while any process remains. It prints nothing, because that can block.
func (s *supervisor) follow(orders <-chan order, children <-chan os.Signal) {
	for s.reap() {
		pause := s.killAt - systemClock()
		if pause <= 0 || s.leftoversAreDue() {
			orders = nil // the decision is final
			s.signal(unix.SIGKILL)
			killAdopted()
		}
		if pause <= 0 || !s.exited.IsZero() {
			pause = checkInterval
		}

		select {
		case o := <-orders:
			if o.Signal != 0 {
				s.signal(o.Signal)
			} else {
				s.killAt = o.KillAt // zero if the channel is closed
			}
		case <-children:
		case <-time.After(pause):
		}
	}
}

func (s *supervisor) leftoversAreDue() bool {
	return !s.exited.IsZero() && time.Since(s.exited) > leftoverTime
}

// signal signals the command's process group, which may already be empty.
func (s *supervisor) signal(sig syscall.Signal) {
	_ = unix.Kill(-s.pid, sig)
	if slices.Contains(endingSignals, os.Signal(sig)) {
		_ = unix.Kill(-s.pid, unix.SIGCONT) // a stopped process would not handle it
	}
}

// reap handles the children that have ended or stopped, and reports whether any process remains.
func (s *supervisor) reap() bool {
	for {
		var status unix.WaitStatus
		pid, err := unix.Wait4(-1, &status, unix.WNOHANG|unix.WUNTRACED, nil)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil: // no child is left
			return !errors.Is(unix.Kill(-s.pid, 0), unix.ESRCH)
		case pid == 0:
			return true
		case pid != s.pid: // an adopted process
		case status.Exited():
			s.exited, s.exitCode = time.Now(), status.ExitStatus()
		case status.Signaled():
			s.exited, s.exitCode = time.Now(), 128+int(status.Signal())
		case s.terminal.handleStop(s.pid, status.StopSignal()):
			s.signal(unix.SIGCONT)
		}
	}
}
