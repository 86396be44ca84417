//go:build unix

package data

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/testcluster"
)

// piped runs a shell on some input, and returns all that it prints.
func piped(t *testing.T, cluster *testcluster.Cluster, code int, input string, flags ...string) string {
	t.Helper()
	c, state := kvProcess(t, cluster, append(flags, "shell")...), t.TempDir()
	c.Stdin, c.Env = strings.NewReader(input), append(c.Env, "XDG_STATE_HOME="+state)
	out, _ := c.CombinedOutput()
	require.Equal(t, code, c.ProcessState.ExitCode(), "%s", out)
	require.NoDirExists(t, filepath.Join(state, "flotilla"), "a pipe has no history")
	return string(out)
}

// completes presses Tab and Enter after a line, again if a busy machine has passed the time limit.
func (d *dialogue) completes(line, response string) {
	d.t.Helper()
	for {
		from := d.seen
		if d.send(line+"\t\rget done\r", "# done is absent", "> "); !strings.Contains(d.shown[from:], "cannot list the keys") {
			require.Contains(d.t, d.shown[from:], response)
			return
		}
	}
}

func TestShellOnRawKeys(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1), testcluster.Raw())
	require.Equal(t, "a\t\"1 2\"\nflotilla: line 6: key b does not exist, and expect wants the value 1\n",
		piped(t, cluster, command.ExitPrecondition, "\ufeffput a '1 2'\r\nput b 1\r\n\r\nrm b\r\nscan\r\nexpect b 1\r\nput never 1"))
	require.Contains(t, piped(t, cluster, command.ExitPrecondition, "begin\nput never 1"), "line 1: this cluster holds raw keys")
	require.Contains(t, piped(t, cluster, command.ExitUsage, "\ngte a"), `line 2: "gte" is not a command`)
	require.Equal(t, `{"key":"a","value":"1 2"}`+"\n", piped(t, cluster, 0, "scan\nexit\nput never 1", "-ojson"))

	d := inTerminal(t, kvProcess(t, cluster, "shell"))
	require.Contains(t, d.shown, "the history will not be saved")
	d.send("begin\rput never 1\rcommit\r", "no transactions", "not run", "nothing was written", "flotilla> ")
	d.send("put never 1", "never 1")
	d.send("\x03get never\r", "^C", "# never is absent")
	d.send("put '日本 語' 1\r")
	d.completes("get 日", "\"日本 語\"\t1")
	d.send("\x1b[200~put 'e\x1b]0;x\a\u009b\u202e' 'v\u2066'\r\x1b[201~")
	d.completes("get e", "hex:651b5d303b7807c29be280ae\t\"v\\u2066\"")
	d.send("\x1b[200~'\u009b\u202e\x1b]'\r\x1b[201~", "is not a command")
	d.send("put k --value-file missing\r", "no such file", "flotilla> ")
	d.send(`put text "one\n\"two\"" --ttl 1h`+"\rget text --ttl\r", "text\t"+`"one\n\"two\""`+"\t# 3")
	d.send("watch --key text\r", `esc:one\n"two"`+"\texpires", "watching for changes")
	d.send("\x03", "flotilla> ")
	d.send("help cas\r", "--absent")
	d.send("help\r\x04", "rollback")
	d.ends(0)
	require.NotRegexp(t, "\x1b]|[\a\u009b\u202e\u2066]", d.shown)
}

func TestShellInTransactions(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1))
	early := inPipes(t, kvProcess(t, cluster, "shell"))
	early.send("get a\r", "# a is absent") // the cluster has no kind yet
	require.Equal(t, "a\t1\n", piped(t, cluster, 0, "begin\nput a 1\ncommit\nbegin\nrm a\nrollback\nscan"))
	early.send("put b 2\nbegin\nput never 1\nget b\n", "b\t2")
	require.NoError(t, early.process.Process.Signal(syscall.SIGTERM))
	early.await("rolled back")
	early.ends(143)
	require.Contains(t, piped(t, cluster, command.ExitPrecondition, "begin\nput never 1\n"), "without commit; the open transaction was rolled back")

	d := inTerminal(t, kvProcess(t, cluster, "shell"))
	d.send("begin\rput never 1\rexpect a 0\rput never 2\rbegin\rput never 3\rcommit\r", "(txn)> ", "holds 1", "(failed txn)> ", "nothing was written")
	d.send("\x1b[200~begn\rput never 1\rcommit\r\x1b[201~", "the rest of the pasted text was not run")
	d.send("begin\rexpect a 1\rput never 1\r")
	d.completes("get n", "never\t1")
	requireOutput(t, cluster, "", "kv", "put", "a", "2")
	d.send("commit\r", "nothing was written", "flotilla> ")
	d.send("begin\rput count 3\rcommit\r", "committed at")
	d.completes("get c", "count\t3")
	d.send("begin\rput never 1\r\x04", "the open transaction was rolled back")
	d.ends(0)

	for _, signal := range []syscall.Signal{syscall.SIGHUP, syscall.SIGTERM, syscall.SIGQUIT} {
		d := inTerminal(t, kvProcess(t, cluster, "shell"))
		d.send("begin\rput never 1\rcommit", "commit")
		require.NoError(t, d.process.Process.Signal(signal))
		d.await("rolled back")
		d.ends(128 + int(signal))
	}
	requireOutput(t, cluster, "a\t2\nb\t2\ncount\t3\n", "kv", "scan")

	cluster.KeyspaceOfKind("app", "both")
	require.Contains(t, piped(t, cluster, command.ExitPrecondition, "put a raw\nbegin", "--keyspace=app"), "shell --txn --keyspace app")
	require.Regexp(t, "^flotilla: keyspace app has only raw keys.*\nb\t1\n$",
		piped(t, cluster, 0, "begin\nput b 1\ncommit\nscan", "--keyspace=app", "--txn"))
}

func TestShellTransactionsAreSerializable(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1))
	for outcome, flags := range map[string][]string{"nothing was written": nil, "committed at": {"--snapshot-isolation"}} {
		requireOutput(t, cluster, "", "kv", "put", "read", "old")
		d := inTerminal(t, kvProcess(t, cluster, append([]string{"shell"}, flags...)...))
		d.send("begin\rput written 1\rget read\r", "read\told")
		requireOutput(t, cluster, "", "kv", "put", "read", "new")
		d.send("commit\r", outcome, "flotilla> ")
		d.send("\x04")
		d.ends(0)
	}
}

func TestShellHistoryAndInterruptions(t *testing.T) {
	t.Parallel()
	cluster, home := testcluster.Start(t, testcluster.Stores(1)), t.TempDir()
	start := func(variable string, flags ...string) *dialogue {
		c := kvProcess(t, cluster, append([]string{"shell"}, flags...)...)
		c.Env = append(c.Env, "HOME="+home, variable)
		return inTerminal(t, c)
	}
	one, plain := start("TERM=xterm"), start("TERM=dumb")
	one.send("get one\r", "one is absent")
	plain.send("get two\r", "two is absent")
	private := start("TERM=xterm", "--no-history")
	private.send("get three\rexit\r")
	private.ends(0)
	later := start("TERM=xterm")
	later.send("\x1b[A\x1b[A\r\x04", "one is absent")
	later.ends(0)

	r, w, err := os.Pipe()
	require.NoError(t, err)
	require.NoError(t, r.Close())
	defer w.Close()
	c := kvProcess(t, cluster, "shell")
	c.Stdout = w
	broken := inTerminal(t, c)
	// A process that another test is just starting may still hold the other end.
	wait.Until(t, "the shell has closed its input", func() bool { _, err := w.WriteString("\n"); return err != nil })
	broken.send("get a\r", "broken pipe")
	broken.ends(command.ExitFailed)

	writer := start("TERM=xterm", "--no-history")
	writer.send("begin\rput never 1\rget never\r", "never\t1")

	cluster.Kill(testcluster.Scheduler)
	writer.send("commit\r", "commit", "\n")
	writer.send("\x03", "nothing") // is also said if the commit has not begun yet
	one.send("get waits\rexit\r", "get waits", "\n")
	one.send("\x03", "ended by interrupt")
	plain.await("> ")
	plain.send("\x03", "> ")
	for _, d := range []*dialogue{one, plain, writer} {
		d.send("help\r", "Ctrl-D")
		d.send("\x04")
		d.ends(0)
	}
	require.NotContains(t, plain.shown, "\x1b")
}

func TestShellHasTheFlagsOfKV(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1))
	cluster.KeyspaceOfKind("app", "both")

	const input = `put k --x
		put --y -5
		set user/1 'a b' --ttl 7d
		put --ttl=1h user/2 '--ttl'
		cas user/2 '--ttl' -1
		cas --absent user/3 c
		scan --prefix user/ --ttl --limit 2
		ls --prefix user/ --reverse --keys-only --limit 1
		get nothing --ttl
		del user/3 nothing
		count --prefix user/
		rm --prefix user/ --yes
		scan '--y'
		rm -- k --y
		count
	`
	const output = `^user/1\t"a b"\t# 604\d\d\d s\nuser/2\t-1\nuser/3\n# nothing is absent\n2\n--y\t-5\nk\t--x\n0\n$`
	require.Regexp(t, output, piped(t, cluster, 0, input, "--keyspace=app"), "raw keys")
	require.Regexp(t, output, piped(t, cluster, 0, "begin\n"+input+"commit"), "one transaction")
	require.Regexp(t, output, piped(t, cluster, 0, input), "a transaction for each line")

	require.Regexp(t, `^n\t-2\n\d{18}\nn\t-1\n# n is absent\n\{"key":"n","value":"-1"\}\n$`,
		piped(t, cluster, 0, "incr n -2 --print-commit\nbegin\nincr n\ncommit\nget n --at 1h\nget -o json n"))
	require.Contains(t, piped(t, cluster, 0, "rm --all"), "--all is a key or a value here")

	file := "'" + filepath.Join(t.TempDir(), "keys.csv") + "'"
	piped(t, cluster, 0, "export --outside "+file+"\nrm n\nimport "+file+" --state-dir '"+t.TempDir()+"'\nexpect n -1")

	for line, want := range map[string]string{
		"scan --prefx a":        "quote a word that is no flag",
		"scan --keyspace app":   "unknown flag",
		"put k --value-file -":  "standard input",
		"import -":              "standard input",
		"begin\nwatch":          "not a command of a transaction",
		"begin\nget n --at 10s": "inside a transaction",
	} {
		require.Contains(t, piped(t, cluster, command.ExitUsage, line), want)
	}
}
