package data

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/shell"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

func kvShell(con *command.Console, f *kvFlags) *cobra.Command {
	o := shell.Options{Console: con, Flags: &f.Flags}
	c := &cobra.Command{
		Use:        "shell",
		SuggestFor: []string{"repl", "interactive"},
		Short:      "Type commands, with history and completion",
		Long: `Run the commands of flotilla kv and flotilla txn run as you type them.

` + shell.Help + `

--timeout applies to each command. From a pipe or a file, the shell stops at the first error, and
exits with its code. The history is in $XDG_STATE_HOME/flotilla or ~/.local/state/flotilla.
See docs/build/command-line.md#the-interactive-shell.`,
		Example: `  flotilla kv shell
  flotilla kv shell --keyspace orders
  flotilla kv shell <commands.txt`,
		Args: cobra.NoArgs,
		RunE: func(shellCommand *cobra.Command, _ []string) error {
			if f.at.Given() {
				return command.Advise(command.Usage(errors.New("--at is not for the whole shell")),
					"get KEY --at TIME inside it, or flotilla txn run --at")
			}
			ctx, cancel := context.WithTimeout(context.Background(), f.Timeout)
			defer cancel()
			return f.OnEitherSite().Connect(ctx, client.Options{}, func(s *scheduler.Client, c *client.Client) error {
				o.Client, o.Txn = c, f.txn
				o.Kind = func(ctx context.Context) (kind.Kind, error) { return f.kindOfKeys(ctx, s, c) }
				o.KV = func(ctx context.Context, transactional bool) *cobra.Command {
					line := &kvFlags{Flags: f.Flags, txn: transactional, halves: f.halves}
					root := &cobra.Command{Use: "kv"}
					line.Join(root, command.Session{Context: ctx, Scheduler: s, Client: c})
					line.addCommands(con, root)
					root.Flag("timeout").Changed = shellCommand.Flag("timeout").Changed // also for long commands
					return root
				}
				return shell.Run(ctx, o)
			})
		},
	}
	c.Flags().BoolVar(&o.NoHistory, "no-history", false, "neither read nor write the history file")
	c.Flags().BoolVar(&o.SnapshotIsolation, "snapshot-isolation", false, "let keys that a transaction only reads change before its commit")
	return c
}
