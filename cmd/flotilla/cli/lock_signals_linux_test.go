package cli

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

const ctrlC, ctrlZ = "\x03", "\x1a"

// lockTerminal is a terminal on which bash runs a script.
type lockTerminal struct {
	t      *testing.T
	bash   *exec.Cmd
	keys   *os.File
	screen *bufio.Scanner
}

func (s lockScene) onTerminal(script string) lockTerminal {
	c := s.shell(`exec bash -c "$SCRIPT"`)
	c.Env = append(c.Env, "SCRIPT="+script)
	terminal, err := pty.Start(c)
	if err != nil {
		s.t.Skipf("this machine has no pseudoterminals: %v", err)
	}
	context.AfterFunc(s.ctx, func() { _ = terminal.Close() })
	return lockTerminal{s.t, c, terminal, bufio.NewScanner(terminal)}
}

func (l lockTerminal) press(keys string) {
	_, err := l.keys.WriteString(keys)
	require.NoError(l.t, err)
}

// expect returns the further output, up to the line that contains a text.
func (l lockTerminal) expect(text string) (seen string) {
	l.t.Helper()
	for !strings.Contains(seen, text) && l.screen.Scan() {
		seen += l.screen.Text() + "\n"
	}
	require.Contains(l.t, seen, text)
	return seen
}

// awaitOwnGroup takes the output of "echo started $PPID", and waits until the supervisor has left
// the job's process group.
func awaitOwnGroup(t *testing.T, line string) {
	var supervisor int
	_, err := fmt.Sscanf(line, "started %d", &supervisor)
	require.NoError(t, err, line)
	wait.Until(t, "the supervisor's own process group", func() bool {
		group, _ := unix.Getpgid(supervisor)
		return group == supervisor
	})
}

func TestLockEndsTheScriptAfterCtrlC(t *testing.T) {
	s := newLockScene(t)
	for _, command := range []string{
		`sh -c 'echo ready; read x'`,
		`sh -c 'trap "exit 0" INT; echo ready; while :; do sleep 0.05; done'`,
		`timeout 200 sh -c 'echo ready; while :; do sleep 0.05; done'`, // leaves the process group
	} {
		l := s.onTerminal(`$LOCK job --ttl 1h -- ` + command + `; echo next step`)
		l.expect("ready")

		waiter := s.onTerminal(`$LOCK job -- true; echo next step`)
		waiter.expect("waiting")
		waiter.press(ctrlC)
		require.EqualError(t, waiter.bash.Wait(), "signal: interrupt")

		l.press(ctrlC)
		require.EqualError(t, l.bash.Wait(), "signal: interrupt", command)
		s.run(`$LOCK job --no-wait -- sh -c 'exit 130'`, 130, `^$`)
	}
}

func TestLockLetsAChildPrompt(t *testing.T) {
	s := newLockScene(t)
	l := s.onTerminal(`$LOCK job -- timeout --foreground 200 sh -c '
		read pid name state parent group session tty foreground rest </proc/self/stat
		echo background=$((group != foreground)); read x; echo "got $x"'`)
	require.Contains(t, l.expect("background"), "background=0")
	l.press("yes\n")
	l.expect("got yes")
	require.NoError(t, l.bash.Wait())
}

func TestLockSuspendsTheJob(t *testing.T) {
	s := newLockScene(t)
	const script = `set -m; command='trap "echo cleanup; exit" TERM; echo started $PPID $$; read x; echo "got $x"'
		$LOCK job --ttl %s -- sh -c "$command"; echo "suspended $?"; read x; fg; echo "ended $?"`

	l := s.onTerminal(fmt.Sprintf(script, "1h"))
	started := l.expect("started")
	awaitOwnGroup(t, started)
	l.press(ctrlZ)
	l.expect("suspended 148")
	wait.Until(t, "the command to stop reading the terminal", func() bool {
		stat, _ := os.ReadFile("/proc/" + strings.Fields(started)[2] + "/stat")
		return strings.Contains(string(stat), ") T ")
	})
	l.press("\nyes\n")
	require.Contains(t, l.expect("ended 0"), "got yes")
	require.NoError(t, l.bash.Wait())

	l = s.onTerminal(fmt.Sprintf(script, "8s"))
	awaitOwnGroup(t, l.expect("started"))
	l.press(ctrlZ)
	l.expect("cleanup")
	l.press("\n")
	require.Contains(t, l.expect("ended 1"), "the lock is lost")
	require.NoError(t, l.bash.Wait())
}

func TestLockDeliversASignalOnce(t *testing.T) {
	s := newLockScene(t)
	l := s.onTerminal(`exec $LOCK job -- sh -c 'trap "echo TERM" TERM; trap "echo USR1; end=1" USR1
		echo started $PPID; until [ "$end" ]; do sleep 0.05; done; echo ended'`)
	awaitOwnGroup(t, l.expect("started"))
	require.NoError(t, syscall.Kill(-l.bash.Process.Pid, syscall.SIGTERM))
	l.expect("TERM")

	// Signals are passed on in order, so a second SIGTERM would come before this one.
	require.NoError(t, l.bash.Process.Signal(syscall.SIGUSR1))
	require.NotContains(t, l.expect("ended"), "TERM")
	require.NoError(t, l.bash.Wait())
}

func TestLockTerminatesChildrenInOtherGroups(t *testing.T) {
	s := newLockScene(t)
	const job = `exec setsid $LOCK job --ttl 24s -- sh -c 'setsid sh -c "
		trap \"sleep 0.2; echo cleanup; exit\" TERM; sleep 200 & echo started $PPID; wait"; true'`

	_, _, ends := s.start(job)
	s.run(`flotilla kv rm job --scheduler `+s.Endpoint(), 0, ``)
	ends(1, `cleanup\n.*the lock is lost`)

	// The supervisor survives a kill of the whole job.
	holder, line, ends := s.start(job)
	awaitOwnGroup(t, line)
	require.NoError(t, syscall.Kill(-holder.Pid, syscall.SIGKILL))
	ends(-1, `cleanup`)
}
