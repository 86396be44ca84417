package data

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

const scriptHelp = `Run commands from standard input, or from FILE, as one transaction.

Each line holds one command:
  get KEY                   print the key and its value, or a comment if it is absent
  scan [FROM [TO [LIMIT]]]  print the keys from FROM up to TO, with their values
  put KEY VALUE             set the value of a key
  rm KEY                    remove a key
  expect KEY VALUE          stop with exit code 4 unless the key holds the value
  absent KEY                stop with exit code 4 if the key exists

Reads see one snapshot of the cluster, and the script's own earlier writes. All writes commit
together after the last line. If a line is invalid or a condition fails, nothing is written.

After a write conflict the script runs again, and only the output of the attempt that commits is
printed. In a script that writes, expect and absent also rewrite their key unchanged, so that
the condition still holds at the commit. Keys that the script only reads may change before it
commits, unless you give one of these flags. They have no effect on a script that only reads.

  --serializable  The script also runs again if a key that it has read changes. For a scan, this
                  covers the keys that it found, but not new keys in its range.
  --pessimistic   get, expect and absent lock their key, wait for it if necessary, and read its
                  newest value. The first such script raises the cluster's feature level to 3.

A word that begins with # starts a comment. Quote a word that is empty or contains spaces. Text
in single quotes is taken literally. Text in double quotes may use Go's escapes, such as \" \\
\n and \x00. The prefixes hex:, b64:, esc: and text: work as in flotilla kv. A line of output is
valid as the arguments of put or expect.

A script is encoded in UTF-8, or in UTF-16 with a byte order mark.`

func txnRun(con *command.Console, f *kvFlags) *cobra.Command {
	c := &cobra.Command{
		Use:   "run [FILE]",
		Short: "Run a script as one transaction",
		Long:  scriptHelp + "\nIt may have at most " + txnLimits("commands") + ".",
		Example: `  flotilla txn run <<'END'
  expect account/ada 100
  put account/ada 70
  put account/bob 30   # both keys change, or neither
  END

  echo scan | flotilla txn run --at 10m | sed 's/^/put /' >restore.txt`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			script, err := loadScript(con, args)
			if err != nil {
				return err
			}
			write := slices.IndexFunc(script, statement.writes)
			if write >= 0 && f.at.Given() {
				return command.Usage(fmt.Errorf("line %d: %s writes, and --at is only for scripts that read", script[write].line, script[write].verb))
			}
			return f.WithClient(client.Options{}, func(ctx context.Context, c *client.Client) error {
				if write >= 0 {
					return commitScript(ctx, con, c, f, script)
				}
				return f.view(ctx, c, func(tx *client.Tx) error {
					return con.Buffered(func(con *command.Console) error {
						if err := (&scriptRun{con, f, &transaction{tx: tx}, false}).all(ctx, script); err != nil {
							return err
						}
						return printCommit(con, f, tx.StartTS())
					})
				})
			})
		},
	}
	c.Flags().Var(&f.at, "at", momentHelp)
	c.Flags().BoolVar(&f.mode.Pessimistic, "pessimistic", false, "lock the keys that get, expect and absent read")
	c.Flags().BoolVar(&f.mode.Serializable, "serializable", false, "run again if a key that the script has read changes")
	f.addPrintCommit(c)
	return c
}

func loadScript(con *command.Console, args []string) ([]statement, error) {
	if len(args) == 1 && args[0] != "-" {
		file, err := os.Open(args[0])
		if err != nil {
			return nil, command.Usage(fmt.Errorf("cannot read the script: %w", err))
		}
		defer file.Close()
		return readScript(file)
	}
	if command.IsTerminal(os.Stdin) {
		end := "Ctrl-D"
		if runtime.GOOS == "windows" {
			end = "Ctrl-Z and Enter"
		}
		con.Notef("type one command a line (get, put, rm, scan, expect, absent). %s on an empty line runs and commits them; Ctrl-C cancels", end)
	}
	return readScript(os.Stdin)
}

// commitScript runs a script that writes. It holds the output back until the commit.
func commitScript(ctx context.Context, con *command.Console, c *client.Client, f *kvFlags, script []statement) error {
	var held heldOutput
	at, err := transact(ctx, c, f, func(t *transaction) error {
		held.text.Reset()
		return (&scriptRun{&command.Console{Out: &held}, f, t, true}).all(ctx, script)
	})
	if err != nil {
		return err
	}
	if _, err := io.Copy(con.Out, &held.text); err != nil {
		return fmt.Errorf("the transaction committed at %d, but not all of the output was written: %w", at, err)
	}
	if command.IsTerminal(os.Stdin) {
		con.Notef("committed at %d", at)
	}
	return printCommit(con, f, at)
}

// heldOutput is a buffer of limited size.
type heldOutput struct{ text bytes.Buffer }

func (h *heldOutput) Write(p []byte) (int, error) {
	if h.text.Len()+len(p) > maxTxnBytes {
		return 0, fmt.Errorf("nothing was written: a script that writes may print %d MiB; read in a script of its own, which has no limit", maxTxnBytes>>20)
	}
	return h.text.Write(p)
}

// scriptRun is one attempt to run a script.
type scriptRun struct {
	con    *command.Console
	flags  *kvFlags
	t      *transaction
	writes bool // the script has a put or an rm
}

// locks reports whether the script locks the single keys that it reads.
func (r *scriptRun) locks() bool { return r.writes && r.flags.mode.Pessimistic }

func (r *scriptRun) all(ctx context.Context, script []statement) error {
	for _, s := range script {
		if err := r.one(ctx, s); err != nil {
			return fmt.Errorf("line %d: %w", s.line, err)
		}
	}
	return nil
}

func (r *scriptRun) one(ctx context.Context, s statement) error {
	key := s.args[0]
	switch s.verb {
	case "put":
		return r.t.put(key, s.args[1])
	case "rm":
		return r.t.remove(key)
	case "scan":
		return printPairs(r.con, r.flags, r.t.tx.Range(ctx, client.Scan{From: key, To: s.args[1], Limit: s.limit}), false, scriptWord)
	}
	get := r.t.tx.Get
	if r.locks() {
		get = r.t.tx.GetForUpdate
	}
	value, found, err := get(ctx, key)
	switch {
	case err != nil:
		return err
	case s.verb != "get":
		return r.require(s, value, found)
	case found || r.flags.JSON():
		return printPair(r.con, r.flags, client.Pair{Key: key, Value: value}, !found, scriptWord)
	}
	_, err = fmt.Fprintf(r.con.Out, "# %s is absent\n", scriptWord(key))
	return err
}

// require checks a condition. Snapshot isolation detects conflicts only between writes, so a
// script that writes also writes the key of the condition, unless it has locked that key.
func (r *scriptRun) require(s statement, value []byte, found bool) error {
	key, want := s.args[0], s.args[1]
	short := func(b []byte) string { return command.Abridged(scriptWord(b)) }
	switch {
	case s.verb == "absent" && found:
		return command.NotMet(fmt.Sprintf("key %s is not absent: it holds %s", short(key), short(value)))
	case s.verb == "expect" && !found:
		return command.NotMet(fmt.Sprintf("key %s does not exist, and expect wants the value %s", short(key), short(want)))
	case s.verb == "expect" && !bytes.Equal(value, want):
		return command.NotMet(fmt.Sprintf("key %s holds %s, not %s", short(key), short(value), short(want)))
	case !r.writes, r.locks():
		return nil
	case found:
		return r.t.put(key, value)
	}
	return r.t.remove(key)
}
