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

	// noGroup is not 0, which is the id of a process group outside this PID namespace.
	noGroup = -1
)

// HiddenCommands returns the commands that flotilla lock runs itself.
func HiddenCommands(con *command.Console) []*cobra.Command {
	return []*cobra.Command{{
		Use: supervisorName, Hidden: true, DisableFlagParsing: true, Args: cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			fd, err := strconv.Atoi(args[0])
			if err != nil {
				return command.Usage(err)
			}

			unix.CloseOnExec(fd)
			return supervise(con, os.NewFile(uintptr(fd), "orders"), args[1:])
		},
	}}
}

// readOrders returns a channel that is closed when flotilla has died.
func readOrders(socket *os.File) <-chan order {
	orders := make(chan order)
	go func() {
		defer close(orders)

		decoder := json.NewDecoder(socket)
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
	pid         int      // of the command, and of its process group if it has its own
	sharedGroup int      // flotilla's process group if the command starts in it, or else noGroup
	terminal    terminal // unused with a shared group

	killAt     time.Duration // by systemClock
	grace      time.Duration // SIGTERM is due this long before killAt
	terminated bool          // SIGTERM was sent, and killAt can no longer be postponed

	exited   time.Time // zero while the command runs
	exitCode int
}

// supervise runs a command until all its processes have ended.
func supervise(con *command.Console, socket *os.File, argv []string) error {
	early, discarded := make(chan os.Signal, 1), make(chan os.Signal, 1)
	notify(early, endingSignals...)
	notify(discarded, slices.Concat(endingSignals, otherSignals)...) // a service manager signals every process
	children := make(chan os.Signal, 1)
	signal.Notify(children, unix.SIGCHLD)

	orders := readOrders(socket)
	first := <-orders
	s := &supervisor{killAt: first.KillAt, grace: first.Grace, sharedGroup: noGroup}
	if first.ShareGroup {
		s.sharedGroup, _ = unix.Getpgid(0) // cannot fail for this process
		notify(discarded, stoppingSignals()...)
	} else {
		s.terminal = openTerminal()
		notify(discarded, jobControlSignals...)
	}

	if err := s.start(argv); err != nil {
		return err
	}
	defer s.terminal.takeBack()

	signal.Stop(early)
	if first.ShareGroup {
		// A new group in the same session would not do. As the command's parent, this process would
		// look like a shell that can continue the job, and Ctrl-Z would stop a job that has none.
		_, _ = unix.Setsid() // fails only for the leader of a group

		if len(early) > 0 { // the group got it, perhaps before the command existed
			s.passOn(order{Signal: (<-early).(syscall.Signal)})
		}
	}

	s.follow(orders, children)
	_ = json.NewEncoder(socket).Encode(report{Terminated: s.terminated}) // flotilla may have died
	if s.leftoversAreDue() {
		con.Notef("killed the processes that the command left behind, which would have run without the lock")
	}
	return command.ChildExit(s.exitCode)
}

func (s *supervisor) start(argv []string) error {
	// This lets a background process use the terminal. The command must not inherit it.
	defer signal.Ignore(unix.SIGTTOU)

	if systemClock() >= s.killAt-s.grace {
		return errors.New("the command was not started, because the lock may have expired")
	}

	runtime.LockOSThread() // Linux ties the command to the thread that starts it
	c := exec.Command(argv[0], argv[1:]...)
	c.Stdin, c.Stdout, c.Stderr, c.Env = os.Stdin, os.Stdout, os.Stderr, inherited
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: s.sharedGroup == noGroup}
	adoptDescendants(c.SysProcAttr)
	if err := c.Start(); err != nil {
		return err
	}
	s.pid = c.Process.Pid
	return nil
}

// follow carries out orders while any process remains. It prints nothing, because that can block.
func (s *supervisor) follow(orders <-chan order, children <-chan os.Signal) {
	for s.reap() {
		pause := s.killAt - s.grace - systemClock()
		if pause <= 0 {
			s.terminate()
			pause = s.killAt - systemClock()
		}
		if pause <= 0 || s.leftoversAreDue() {
			s.signalAll(unix.SIGKILL) // repeated until none is left
		}
		if pause <= 0 || !s.exited.IsZero() {
			pause = checkInterval
		}

		select {
		case o, open := <-orders:
			if open {
				s.carryOut(o)
			} else { // flotilla has died
				orders = nil
				s.killAt = s.earliestKill()
			}
		case <-children:
		case <-time.After(pause):
		}
	}
}

func (s *supervisor) carryOut(o order) {
	switch {
	case o.Terminate:
		s.terminate()
	case o.Signal != 0:
		s.passOn(o)
	case !s.terminated || o.KillAt < s.killAt:
		s.killAt = max(o.KillAt, s.earliestKill()) // KillAt has passed if the key was deleted
	}
}

// earliestKill leaves the processes time to handle SIGTERM, but never postpones the kill.
func (s *supervisor) earliestKill() time.Duration {
	return min(s.killAt, systemClock()+min(s.grace, leftoverTime))
}

func (s *supervisor) leftoversAreDue() bool {
	return !s.exited.IsZero() && time.Since(s.exited) > leftoverTime
}

// terminate sends SIGTERM only once, because many programs skip their cleanup at the second.
func (s *supervisor) terminate() {
	if !s.terminated {
		s.terminated = true
		s.signalAll(unix.SIGTERM)
	}
}

// signalAll signals each of the command's processes once.
func (s *supervisor) signalAll(sig syscall.Signal) {
	send(sig, s.targets(func(int) bool { return true }))
}

// passOn signals the processes in the command's group, unless they have the signal already.
func (s *supervisor) passOn(o order) {
	send(o.Signal, s.targets(func(group int) bool { return group == s.sharedGroup && !o.GroupHasSignal }))
}

// targets returns arguments for kill(2): the command's own process group, and its processes in the
// selected other groups. A command that starts in flotilla's group may create its own later, as
// timeout(1) does. flotilla's group as a whole is never a target, because it has other processes.
func (s *supervisor) targets(selected func(group int) bool) []int {
	var targets []int
	hasOwnGroup := s.sharedGroup == noGroup
	for _, pid := range descendants() {
		switch group, err := unix.Getpgid(pid); {
		case err != nil: // it has ended
		case group == s.pid:
			hasOwnGroup = true
		case selected(group):
			targets = append(targets, pid)
		}
	}

	if hasOwnGroup {
		return slices.Insert(targets, 0, -s.pid)
	}
	return targets
}

// send ignores errors: a target may have ended, and follow waits for those that it may not signal.
func send(sig syscall.Signal, targets []int) {
	for _, target := range targets {
		_ = unix.Kill(target, sig)
	}
	if slices.Contains(endingSignals, os.Signal(sig)) {
		send(unix.SIGCONT, targets) // a stopped process would not handle it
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
			return s.sharedGroup == noGroup && !errors.Is(unix.Kill(-s.pid, 0), unix.ESRCH)
		case pid == 0:
			return true
		case pid != s.pid: // an adopted process
		case status.Exited():
			s.exited, s.exitCode = time.Now(), status.ExitStatus()
		case status.Signaled():
			s.exited, s.exitCode = time.Now(), 128+int(status.Signal())
		case s.sharedGroup == noGroup && s.terminal.handleStop(s.pid, status.StopSignal()):
			s.passOn(order{Signal: unix.SIGCONT})
		}
	}
}
