package data

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// kvFlags are shared by the kv commands.
type kvFlags struct {
	command.Flags
	txn         bool
	at          command.Moment
	printCommit bool
	mode        client.TxOptions // of transactions that write
	keyspace    client.Keyspace  // set by kindOfKeys
	halves      halfWarning
}

// transactional reports whether the command runs in a transaction.
func (f *kvFlags) transactional() bool { return f.txn || f.at.Given() }

// withKeys is like WithClient, but first sets f.txn unless the command works on raw keys.
func (f *kvFlags) withKeys(do func(context.Context, *client.Client) error) error {
	return f.OnEitherSite().WithClients(f.Timeout, client.Options{}, func(ctx context.Context, s *scheduler.Client, c *client.Client) error {
		if f.transactional() {
			f.halves.warn(ctx, c, true)
		} else {
			is, err := f.kindOfKeys(ctx, s, c)
			if err != nil {
				return err
			}
			f.txn = command.UsesTransactions(f.keyspace, is)
		}
		if f.printCommit && f.keyspace.Kind == kind.Raw {
			return command.Usage(errors.New("--print-commit is not for a raw keyspace: a raw write has no timestamp"))
		}
		if f.printCommit && !f.txn && f.keyspace.V2 {
			return command.Usage(errors.New("--print-commit needs --txn in this keyspace: a raw write has no timestamp"))
		}
		if f.printCommit && !f.txn {
			return command.Usage(errors.New("--print-commit is not for a raw cluster: a raw write has no timestamp"))
		}
		return do(ctx, c)
	})
}

// checkWrite rejects the flags that do not fit a write.
func (f *kvFlags) checkWrite() error {
	if f.at.Given() {
		return command.Usage(errors.New("--at is only for get, scan, count and export: a write always commits at the present time"))
	}
	return nil
}

// checkInput rejects the file "-" in the shell, whose commands come from there.
func (f *kvFlags) checkInput(path string) error {
	if path == "-" && f.InShell() {
		return command.Usage(errors.New("the shell reads its commands from standard input: give the name of a file"))
	}
	return nil
}

// printer returns what prints the command's keys and values.
func (f *kvFlags) printer(con *command.Console) script.Printer {
	return script.Printer{Console: con, JSON: f.JSON(), Words: f.InShell()}
}

// notationHelp describes how keys and values are written.
const notationHelp = `Keys and values are plain text, unless a prefix selects another notation:
  text:hex:61   the text "hex:61"
  hex:6b6579    bytes in hex
  b64:a2V5      bytes in base64
  esc:a\x00b    a Go string without its quotes
Output uses the same notation.`

// KV returns the command kv.
func KV(con *command.Console) *cobra.Command {
	f := &kvFlags{halves: halfWarning{con: con}}
	c := &cobra.Command{
		Use:   "kv",
		Short: "Read and write keys",
		Long: `Read and write keys.

Each command runs as one transaction, and the first write makes a new cluster transactional. See
docs/build/command-line.md.

In a raw cluster or keyspace, the commands work on raw keys. A keyspace with both kinds holds them
separately, and there each command works on the raw keys unless you give --txn. See
docs/reference/raw-keys.md.

` + notationHelp,
		Example: `  flotilla kv put greeting hello
  flotilla kv put session/ada open --ttl 30m
  flotilla kv incr visits
  flotilla kv put photo/ada --value-file ada.jpg
  flotilla kv scan --prefix photo/ --keys-only

  flotilla kv scan --at 5m
  at=$(flotilla kv put --print-commit greeting bye)
  flotilla kv get --at $at greeting`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	f.AddKeyspace(c)
	f.addCommands(con, c)
	c.AddCommand(kvShell(con, f))
	return c
}

// addCommands adds the subcommands and flags that the shell has too.
func (f *kvFlags) addCommands(con *command.Console, c *cobra.Command) {
	c.PersistentFlags().BoolVar(&f.txn, "txn", f.txn, "select the transactional keys of a keyspace that has both kinds")
	c.PersistentFlags().Var(&f.at, "at", momentHelp+"; only for get, scan, count and export; implies --txn")
	c.AddCommand(kvPut(con, f), kvGet(con, f), kvRemove(con, f), kvScan(con, f), kvCount(con, f), kvSwap(con, f),
		kvIncrement(con, f), kvImport(con, f), kvExport(con, f), kvWatch(con, f))
}

const momentHelp = "read the data as of a timestamp, a time (2026-01-31T09:30:00Z; local time if it has no zone) or a duration ago (5m)"
