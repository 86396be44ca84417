package command

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Session is what the interactive shell lends to a command that runs inside it.
type Session struct {
	Context   context.Context // the user ends it, because the shell handles the signals
	Scheduler *scheduler.Client
	Client    *client.Client
}

// Join is like Add for a command inside the shell, whose flags f is a copy of. The command uses the
// shell's connection, so it gets no flags for one.
func (f *Flags) Join(c *cobra.Command, s Session) {
	f.session = &s
	c.PersistentFlags().DurationVar(&f.Timeout, "timeout", f.Timeout, "time limit for the command")
	c.PersistentFlags().VarP(&f.Format, "output", "o", "output format: table or json")
}

// InShell reports whether the command runs inside the interactive shell.
func (f *Cluster) InShell() bool { return f.session != nil }

// Interruptible is like the function of that name, and also works inside the shell.
func (f *Cluster) Interruptible(do func(context.Context) error) error {
	if f.session == nil {
		return Interruptible(do)
	}
	if err := do(f.session.Context); err != nil {
		return Interrupted(f.session.Context, err)
	}
	return nil
}
