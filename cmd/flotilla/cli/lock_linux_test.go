package cli

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client/lock"
	"github.com/flotillakv/flotilla/testcluster"
)

// lockScene runs flotilla lock as a process. TestMain has put flotilla on the PATH.
type lockScene struct {
	*testcluster.Cluster
	t   *testing.T
	ctx context.Context
}

func newLockScene(t *testing.T) lockScene {
	testlength.SkipIfShort(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
	t.Cleanup(cancel)
	return lockScene{testcluster.Start(t, testcluster.Stores(1)), t, ctx}
}

// shell prepares a script, in which $LOCK is the command with the cluster's address.
func (s lockScene) shell(script string) *exec.Cmd {
	c := exec.CommandContext(s.ctx, "sh", "-c", script)
	c.Dir, c.WaitDelay = s.t.TempDir(), wait.Deadline
	c.Env = append(os.Environ(), "LOCK=flotilla lock --scheduler "+s.Endpoint(), "GORACE=atexit_sleep_ms=0")
	return c
}

func (s lockScene) run(script string, code int, output string) {
	s.t.Helper()
	c := s.shell(script)
	out, _ := c.CombinedOutput() // the code says the same
	require.Equal(s.t, code, c.ProcessState.ExitCode(), "%s", out)
	require.Regexp(s.t, output, string(out))
}

// start returns when the script has printed a line. ends checks its code and its further output.
func (s lockScene) start(script string) (_ *os.Process, line string, ends func(code int, output string)) {
	c := s.shell(script)
	pipe, err := c.StdoutPipe()
	require.NoError(s.t, err)
	c.Stderr = c.Stdout
	require.NoError(s.t, c.Start())

	out := bufio.NewReader(pipe)
	line, err = out.ReadString('\n')
	require.NoError(s.t, err)
	return c.Process, line, func(code int, output string) {
		s.t.Helper()
		rest, err := io.ReadAll(out)
		require.NoError(s.t, err)
		_ = c.Wait() // the code says the same
		require.Equal(s.t, code, c.ProcessState.ExitCode(), "%s%s", line, rest)
		require.Regexp(s.t, output, string(rest))
	}
}

func TestLockRunsTheCommand(t *testing.T) {
	s := newLockScene(t)
	s.KeyspaceOfKind("app", "both")

	s.run(`echo in | $LOCK job -- sh -c 'cat; echo $FLOTILLA_LOCK_TOKEN >&3; exit 42' 3>&1`, 42, `^in\n\d{18,}\n$`)
	s.run(`https_proxy=http://127.0.0.1:1 $LOCK job --no-wait -- printenv https_proxy`, 0, `^http://127`)
	s.run(`$LOCK job --no-wait -- sh -c 'kill -9 $$'`, 137, `^$`)
	s.run(`trap '' HUP; $LOCK job -- sh -c 'kill -HUP $$; echo alive'`, 0, `alive`)
	s.run(`$LOCK job --keyspace app -- sh -c '
		printf "expect $FLOTILLA_LOCK_NAME $FLOTILLA_LOCK_VALUE\nput k v\n" | flotilla txn run'`, 0, ``)

	s.run(`$LOCK job true`, 2, `then --`)
	s.run(`$LOCK '' -- true`, 2, `empty`)
	s.run(`$LOCK job --ttl 0 -- true`, 2, `at least 1s`)
	s.run(`$LOCK job -- no-such-program`, 2, `not found`)
	s.run(`$LOCK k --keyspace app -- true`, 4, `never expires`)
	s.run(`$LOCK job -- flotilla kv rm job`, 1, `the lock is lost`)
}

func TestLockOnARawCluster(t *testing.T) {
	s := newLockScene(t)
	s.SplitRaw()
	require.NoError(t, s.Client().Put(s.ctx, []byte("k"), []byte("v")))
	s.run(`$LOCK job -- true`, 4, `a lock needs transactional keys`)
}

func TestLockWaitsAndPassesSignalsOn(t *testing.T) {
	s := newLockScene(t)
	holder, _, holderEnds := s.start(`exec $LOCK job --ttl 1h -- sh -c '
		trap "echo TERM; exit 3" TERM; echo; while :; do sleep 1; done'`)

	s.run(`$LOCK job --no-wait -- true`, 4, `the lock job is held by .*/`+strconv.Itoa(holder.Pid))
	s.run(`$LOCK job --timeout 2s -- true`, 6, `--timeout`)
	impatient, _, impatientEnds := s.start(`exec $LOCK job -- echo ran`)
	require.NoError(t, impatient.Signal(syscall.SIGTERM))
	impatientEnds(143, `^flotilla: ended by`)

	_, line, waiterEnds := s.start(`exec $LOCK job -- echo ran`)
	require.Contains(t, line, "waiting")
	require.NoError(t, holder.Signal(syscall.SIGTERM))
	holderEnds(3, `TERM`)
	waiterEnds(0, `^ran\n$`)
}

// stubborn prints the ids of three processes that survive SIGTERM. One leaves the process group.
const stubborn = `exec $LOCK job --ttl 4s -- sh -c '
	trap "" TERM; sleep 200 & child=$!; setsid sleep 200 &
	trap "echo TERM" TERM; echo $$ $child $!; wait; wait'`

func (s lockScene) requireGone(pids string) {
	s.t.Helper()
	require.Regexp(s.t, `^[\d ]+\n$`, pids)
	for pid := range strings.FieldsSeq(pids) {
		require.NoDirExists(s.t, "/proc/"+pid)
	}
}

func TestLockStopsTheCommandInAnOutage(t *testing.T) {
	s := newLockScene(t)
	_, pids, ends := s.start(stubborn)

	store := s.Leader([]byte("job"))
	s.Kill(store)
	wait.Until(t, "the end of the command", func() bool {
		_, err := os.Stat("/proc/" + strings.Fields(pids)[0])
		return err != nil
	})
	s.Restart(store)

	ends(1, `TERM\n.*the lock is lost.*the command was stopped`)
	s.requireGone(pids)
}

func TestLockStopsTheCommandWithoutFlotilla(t *testing.T) {
	for signal, code := range map[syscall.Signal]int{syscall.SIGKILL: -1, syscall.SIGSTOP: 1} {
		t.Run(signal.String(), func(t *testing.T) {
			s := newLockScene(t)
			holder, pids, ends := s.start(stubborn)
			require.NoError(t, holder.Signal(signal))

			next, err := lock.Acquire(s.ctx, s.Client(), "job", lock.Options{})
			require.NoError(t, err)
			s.requireGone(pids)

			require.NoError(t, holder.Signal(syscall.SIGCONT))
			ends(code, ``)
			require.NoError(t, next.Release())
		})
	}
}

func TestLockKillsLeftovers(t *testing.T) {
	s := newLockScene(t)
	_, pid, ends := s.start(`$LOCK job -- sh -c 'sleep 200 & echo $!'`)
	ends(0, `left behind`)
	s.requireGone(pid)
}

func TestLockSharesTheTerminal(t *testing.T) {
	s := newLockScene(t)
	c := s.shell(`$LOCK a -- $LOCK b -- sh -c 'read x; kill -TSTP $$; echo "inside $x"'; read x; echo "after $x"`)
	terminal, err := pty.Start(c)
	if err != nil {
		t.Skipf("this machine has no pseudoterminals: %v", err)
	}
	defer func() { require.NoError(t, terminal.Close()) }()

	_, err = terminal.WriteString("one\ntwo\n")
	require.NoError(t, err)
	out, _ := io.ReadAll(terminal) // a pseudoterminal ends with an error
	require.NoError(t, c.Wait(), "%s", out)
	require.Contains(t, string(out), "inside one\r\nafter two")
}
