package process

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// Command is what to run, and how to run it again.
type Command struct {
	Name string // of the process, in errors and for its log file
	Dir  string // of its log file, NAME.log; made if missing
	Path string
	Args []string
	Env  []string // added to ours

	// Cgroup is the directory of a cgroup that the process joins before its program starts, so that
	// the program finds its limits there. If it is empty, the process stays in our cgroup.
	Cgroup string
}

// A Process runs until it ends by itself or is stopped.
type Process struct {
	Command
	cmd   *exec.Cmd
	lines chan string   // of standard output; closed at its end
	ended chan struct{} // closed when the process has been waited for
	err   error         // of the wait, valid after ended
	log   *os.File
}

// Start runs a command. Standard output and error go to its log file; lines of
// standard output can also be awaited.
func Start(c Command) (*Process, error) {
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(filepath.Join(c.Dir, c.Name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	p := &Process{Command: c, lines: make(chan string, 64), ended: make(chan struct{}), log: log}
	p.cmd = c.prepare()
	p.cmd.Env = append(os.Environ(), c.Env...)
	p.cmd.Stderr = log
	dieWithParent(p.cmd)
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	if err := p.cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", c.Name, err), log.Close())
	}
	go p.watch(stdout)
	return p, nil
}

func (c Command) prepare() *exec.Cmd {
	if c.Cgroup == "" {
		return exec.Command(c.Path, c.Args...)
	}

	// Version 1 of cgroups has no way to start a process in a cgroup, so a shell moves itself first.
	shell := []string{"-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, c.Cgroup, c.Path}
	return exec.Command("sh", append(shell, c.Args...)...)
}

// watch copies standard output until its end, then takes the exit status.
func (p *Process) watch(stdout io.Reader) {
	scanner := bufio.NewScanner(stdout)
	scanner.Buffer(nil, 1<<20)
	for scanner.Scan() {
		_, _ = fmt.Fprintln(p.log, scanner.Text()) // the log is for people; the test goes on without it
		select {
		case p.lines <- scanner.Text():
		default: // nobody waits for lines any more
		}
	}
	close(p.lines)
	p.err = p.cmd.Wait()
	_ = p.log.Close()
	close(p.ended)
}

// Line waits for the next line of standard output.
func (p *Process) Line(ctx context.Context) (string, error) {
	select {
	case line, ok := <-p.lines:
		if !ok {
			return "", p.failure("ended before it said anything more")
		}
		return line, nil
	case <-ctx.Done():
		return "", p.failure("no line on standard output: " + ctx.Err().Error())
	}
}

// PID of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Ended is closed when the process is gone.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// Kill ends the process without warning, as a crash would, and waits until it is gone.
func (p *Process) Kill() error {
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-p.ended
	return nil
}

// Stop asks the process to end, waits, and is an error unless it exits with 0.
func (p *Process) Stop(limit time.Duration) error {
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-p.ended:
	case <-time.After(limit):
		return errors.Join(p.failure(fmt.Sprintf("still there %v after SIGTERM", limit)), p.Kill())
	}
	if p.err != nil {
		return p.failure("after SIGTERM: " + p.err.Error())
	}
	return nil
}

// ExitCode after the process has ended; -1 if a signal ended it.
func (p *Process) ExitCode() int {
	<-p.ended
	return p.cmd.ProcessState.ExitCode()
}

// Again starts the same command once more, after the process has ended.
func (p *Process) Again() (*Process, error) {
	<-p.ended
	return Start(p.Command)
}

// failure is an error with the end of the log.
func (p *Process) failure(what string) error {
	return fmt.Errorf("%s: %s; its log ends with:\n%s", p.Name, what, p.Tail(20))
}

// Tail is the last lines of the log.
func (p *Process) Tail(lines int) []byte {
	all, err := os.ReadFile(filepath.Join(p.Dir, p.Name+".log"))
	if err != nil {
		return []byte(err.Error())
	}
	parts := bytes.Split(bytes.TrimRight(all, "\n"), []byte("\n"))
	return bytes.Join(parts[max(0, len(parts)-lines):], []byte("\n"))
}
