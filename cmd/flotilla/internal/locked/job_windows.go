package locked

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"
	"unsafe"

	"github.com/spf13/cobra"
	"golang.org/x/sys/windows"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

var endingSignals = []os.Signal{os.Interrupt, syscall.SIGTERM}

// notifyWhileRunning does nothing, because Windows has no further signals.
func notifyWhileRunning(chan<- os.Signal) {}

// HiddenCommands returns the commands that flotilla lock runs itself. Windows needs none.
func HiddenCommands(*command.Console) []*cobra.Command { return nil }

// A job is the command and its descendants.
type job struct {
	command *exec.Cmd
	object  windows.Handle
	limit   *time.Timer
}

// startJob starts a job that is killed at limit.
func startJob(argv, environment []string, limit time.Time, _ time.Duration) (*job, error) {
	// This outer object covers the command until it is in its own.
	if _, err := newJobObject(os.Getpid()); err != nil {
		return nil, fmt.Errorf("create a job object: %w", err)
	}

	c := exec.Command(argv[0], argv[1:]...)
	c.Stdin, c.Stdout, c.Stderr, c.Env = os.Stdin, os.Stdout, os.Stderr, environment
	if err := c.Start(); err != nil {
		return nil, err
	}

	object, err := newJobObject(c.Process.Pid)
	if err != nil && c.Process.Kill() == nil { // both fail if the command has already ended
		return nil, errors.Join(fmt.Errorf("create the command's job object: %w", err), c.Wait())
	}

	j := &job{command: c, object: object}
	j.limit = time.AfterFunc(time.Until(limit), j.terminate)
	return j, nil
}

// newJobObject ends a process and its future descendants when flotilla's exit closes the handle.
func newJobObject(pid int) (windows.Handle, error) {
	object, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0, err
	}

	_, err = windows.SetInformationJobObject(object, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&killOnClose)), uint32(unsafe.Sizeof(killOnClose)))
	if err != nil {
		return 0, err
	}

	process, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE, false, uint32(pid))
	if err != nil {
		return 0, err
	}
	return object, errors.Join(windows.AssignProcessToJobObject(object, process), windows.CloseHandle(process))
}

// killOnClose is global because its address is passed as an integer, and a stack can move.
var killOnClose = windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION{
	BasicLimitInformation: windows.JOBOBJECT_BASIC_LIMIT_INFORMATION{
		LimitFlags: windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE,
	},
}

func (j *job) killAt(limit time.Time) { j.limit.Reset(time.Until(limit)) }

// terminate kills the job, because Windows has no SIGTERM.
func (j *job) terminate() {
	_ = windows.TerminateJobObject(j.object, command.ExitFailed) // it may have ended
}

// signal does nothing, because the console sends its events to the command too.
func (j *job) signal(os.Signal) {}

// wait returns the command's exit code as an error, and kills the processes that remain.
func (j *job) wait() error {
	_ = j.command.Wait() // the state says the same
	j.terminate()
	return command.ChildExit(j.command.ProcessState.ExitCode())
}
