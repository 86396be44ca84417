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
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/kv/client"
)

const scriptHelp = `Run commands from standard input, or from FILE, as one transaction.

Each line holds one command:
` + script.CommandsHelp + `

` + script.FlagsHelp + `

Reads see one snapshot of the cluster, and the script's own earlier writes. All writes commit
together after the last line. If a line is invalid or a condition fails, nothing is written.

The transaction is serializable: if another one changes a key or a range that the script has read
or written, the script runs again. Only the output of the attempt that commits is printed. In a
script that writes, expect and absent also rewrite their key unchanged, or lock it if it has a
deadline. These flags have no effect on a script that only reads:

  --snapshot-isolation
                  What get, scan and count have read may change before the commit. This avoids
                  their conflicts, and the limit of 100000 keys that are read.
  --pessimistic   Each read of one key locks it, waits for it if necessary, and returns its
                  newest value.

` + script.WordsHelp + `

A script is encoded in UTF-8, or in UTF-16 with a byte order mark.`

func txnRun(con *command.Console, f *kvFlags) *cobra.Command {
	c := &cobra.Command{
		Use:   "run [FILE]",
		Short: "Run a script as one transaction",
		Long:  scriptHelp + "\nIt may have at most " + transaction.Limits("commands") + ".",
		Example: `  flotilla txn run <<'END'
  expect account/ada 100
  put account/ada 70
  put account/bob 30   # both keys change, or neither
  END

  echo scan | flotilla txn run --at 10m | sed 's/^/put /' >restore.txt`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			statements, err := loadScript(con, args)
			if err != nil {
				return err
			}
			write := slices.IndexFunc(statements, script.Statement.Writes)
			if write >= 0 && f.at.Given() {
				return command.Usage(fmt.Errorf("line %d: %s writes, and --at is only for scripts that read", statements[write].Line, statements[write].Verb))
			}
			return f.OnEitherSite().WithClient(client.Options{}, func(ctx context.Context, c *client.Client) error {
				f.halves.warn(ctx, c, true)
				if write >= 0 {
					return commitScript(ctx, con, c, f, statements)
				}
				return f.view(ctx, c, func(tx *client.Tx) error {
					return con.Buffered(func(con *command.Console) error {
						run := script.Run{Keys: &script.InTransaction{Attempt: &transaction.Attempt{Tx: tx}}, Console: con, JSON: f.JSON()}
						if err := run.All(ctx, statements); err != nil {
							return err
						}
						return printCommit(con, f, tx.StartTS())
					})
				})
			})
		},
	}
	c.Flags().Var(&f.at, "at", momentHelp)
	c.Flags().BoolVar(&f.mode.Pessimistic, "pessimistic", false, "lock the keys that are read, except by scans")
	c.Flags().BoolVar(&f.mode.Serializable, "serializable", false, "protect all that the script reads, as by default")
	c.Flags().BoolVar(&f.mode.SnapshotIsolation, "snapshot-isolation", false, "let keys that the script only reads change before the commit")
	c.MarkFlagsMutuallyExclusive("serializable", "snapshot-isolation")
	f.addPrintCommit(c)
	return c
}

func loadScript(con *command.Console, args []string) ([]script.Statement, error) {
	if len(args) == 1 && args[0] != "-" {
		file, err := os.Open(args[0])
		if err != nil {
			return nil, command.Usage(fmt.Errorf("cannot read the script: %w", err))
		}
		defer file.Close()
		return script.Read(file)
	}
	if command.IsTerminal(os.Stdin) {
		end := "Ctrl-D"
		if runtime.GOOS == "windows" {
			end = "Ctrl-Z and Enter"
		}
		con.Notef("type one command a line (such as get, put, rm and scan). "+
			"%s on an empty line runs and commits them; Ctrl-C cancels", end)
	}
	return script.Read(os.Stdin)
}

// commitScript runs a script that writes. It holds the output back until the commit.
func commitScript(ctx context.Context, con *command.Console, c *client.Client, f *kvFlags, statements []script.Statement) error {
	f.mode.WriteOnly = !slices.ContainsFunc(statements, script.Statement.Reads)

	var held heldOutput
	at, err := f.runner(c).Run(ctx, func(t *transaction.Attempt) error {
		held.text.Reset()
		keys := &script.InTransaction{Attempt: t, Locks: f.mode.Pessimistic}
		return script.Run{Keys: keys, Console: con.Through(&held), JSON: f.JSON()}.All(ctx, statements)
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
	if h.text.Len()+len(p) > transaction.MaxBytes {
		return 0, fmt.Errorf("nothing was written: a script that writes may print %d MiB; read in a script of its own, which has no limit", transaction.MaxBytes>>20)
	}
	return h.text.Write(p)
}
