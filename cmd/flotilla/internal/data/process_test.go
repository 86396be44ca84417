//go:build unix

package data

import (
	"context"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"
	"golang.org/x/term"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/testcluster"
)

const asCommand = "DATA_TEST_IS_THE_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		os.Exit(command.Run(root, os.Args[1:], os.Stdout, os.Stderr))
	}
	m.Run()
}

// kvProcess prepares flotilla kv as a process, which is killed after a minute. It has no home.
func kvProcess(t *testing.T, cluster *testcluster.Cluster, args ...string) *exec.Cmd {
	program, err := os.Executable()
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	c := exec.CommandContext(ctx, program, append([]string{"kv", "--scheduler", cluster.Endpoint(), "--timeout", "5m"}, args...)...)
	c.Env = []string{asCommand + "=1", "TERM=xterm", "GORACE=atexit_sleep_ms=0", "GOCOVERDIR=" + t.TempDir()}
	return c
}

func exitCode(c *exec.Cmd) int {
	_ = c.Wait() // the code says the same
	return c.ProcessState.ExitCode()
}

// dialogue is the input and the output of a process.
type dialogue struct {
	t       *testing.T
	process *exec.Cmd
	in      io.WriteCloser
	out     io.Reader
	shown   string
	seen    int         // bytes of shown
	mode    *term.State // of the terminal, before the process
}

// inTerminal starts a shell in a pseudoterminal, and waits for its prompt.
func inTerminal(t *testing.T, c *exec.Cmd) *dialogue {
	ours, theirs, err := pty.Open()
	if err != nil {
		t.Skipf("this machine has no pseudoterminals: %v", err)
	}
	t.Cleanup(func() { _ = ours.Close() })
	d := &dialogue{t: t, process: c, in: ours, out: ours}
	d.mode, err = term.GetState(int(theirs.Fd()))
	require.NoError(t, err)
	if c.Stdin, c.Stderr = theirs, theirs; c.Stdout == nil {
		c.Stdout = theirs
	}
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	require.NoError(t, c.Start())
	require.NoError(t, theirs.Close())
	d.await("> ")
	return d
}

// inPipes starts a process with one pipe for its input, and one for all of its output.
func inPipes(t *testing.T, c *exec.Cmd) *dialogue {
	in, err := c.StdinPipe()
	require.NoError(t, err)
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	c.Stderr = c.Stdout
	require.NoError(t, c.Start())
	return &dialogue{t: t, process: c, in: in, out: out}
}

// send types text, and waits for the responses.
func (d *dialogue) send(text string, responses ...string) {
	d.t.Helper()
	_, err := io.WriteString(d.in, text)
	require.NoError(d.t, err)
	d.await(responses...)
}

// await reads until the texts have appeared in their order.
func (d *dialogue) await(texts ...string) {
	d.t.Helper()
	buffer := make([]byte, 4096)
	for _, text := range texts {
		for !strings.Contains(d.shown[d.seen:], text) {
			n, err := d.out.Read(buffer)
			require.NoError(d.t, err, "%q does not appear in %q", text, d.shown[d.seen:])
			d.shown += string(buffer[:n])
		}
		d.seen += strings.Index(d.shown[d.seen:], text) + len(text)
	}
}

// ends requires that the process exits with a code, and leaves its terminal as it was.
func (d *dialogue) ends(code int) {
	d.t.Helper()
	rest, _ := io.ReadAll(d.out) // a pseudoterminal ends with an error
	d.shown += string(rest)
	require.Equal(d.t, code, exitCode(d.process), d.shown)
	require.Equal(d.t, strings.Count(d.shown, "\x1b[?2004h"), strings.Count(d.shown, "\x1b[?2004l"))
	if d.mode != nil && runtime.GOOS == "linux" { // others forget the mode when the process ends
		mode, err := term.GetState(int(d.in.(*os.File).Fd()))
		require.NoError(d.t, err)
		require.Equal(d.t, d.mode, mode)
	}
}
