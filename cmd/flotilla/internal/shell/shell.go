package shell

import (
	"context"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Help describes what a user can type.
const Help = `Each line holds one command:
` + script.CommandsHelp + `
  watch, import, export     as in flotilla kv, but not inside a transaction
  begin                     begin a serializable transaction
  commit                    commit its writes together
  rollback                  end it without its writes
  help [COMMAND]            print this list, or all flags of a command
  exit, quit                leave the shell, and roll back an open transaction

Outside a transaction, each command takes effect at once. After an error inside one, the shell
rejects all commands up to the next rollback or commit, and writes nothing.

` + script.FlagsHelp + `

Outside a transaction, the commands also take their other flags, such as --at and --print-commit.

` + script.WordsHelp + `

Tab completes commands and keys. Up, Down and Ctrl-R recall earlier lines, except those that begin
with a space. Ctrl-C cancels the line or the running command. Ctrl-D leaves the shell.`

// Options configure a shell.
type Options struct {
	Console *command.Console
	Flags   *command.Flags
	Client  *client.Client
	// Kind asks the cluster which kind of keys it holds.
	Kind func(context.Context) (kind.Kind, error)
	// KV returns new subcommands of flotilla kv, which use Client and end with ctx.
	KV        func(ctx context.Context, transactional bool) *cobra.Command
	Txn       bool // use transactions also where raw keys are possible
	NoHistory bool

	// SnapshotIsolation applies to the transactions of begin, which are otherwise serializable.
	SnapshotIsolation bool
}

// Run runs the commands of standard input. ctx applies only to the start.
func Run(ctx context.Context, o Options) error {
	keyspace, err := o.Client.Keyspace(ctx)
	if err != nil {
		return err
	}
	s := &session{Options: o, keyspace: keyspace, interactive: term.IsTerminal(int(os.Stdin.Fd()))}
	if _, err := s.transactional(ctx); err != nil {
		return err
	}
	if s.interactive {
		return s.fromTerminal()
	}
	ctx, stop := command.UntilSignal(context.Background(), nil)
	defer stop()
	return s.fromPipe(ctx, os.Stdin)
}
