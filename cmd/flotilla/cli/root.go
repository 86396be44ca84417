package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// run executes one command line and returns the exit code.
func (o Options) run(args []string, stdout, stderr io.Writer) int {
	out := &output{to: &escaper{to: stdout}}
	stderr = &escaper{to: stderr}
	a := &app{options: o, out: out, err: stderr, verbatim: stdout}
	root := a.root()
	root.SetArgs(args)
	root.SetOut(out)
	root.SetErr(stderr)
	c, err := root.ExecuteC()
	if err != nil && !a.running {
		err = &usageError{err}
	}
	if err == nil && out.failed != nil {
		err = fmt.Errorf("not all of the output was written: %w", out.failed)
	}
	if err != nil {
		fmt.Fprintln(stderr, "flotilla: "+describe(err, c.CommandPath()))
	}
	return exitCode(err)
}

// app holds the state that all commands share.
type app struct {
	options  Options
	out, err io.Writer
	verbatim io.Writer // standard output without an escaper, for bytes that the user has asked for
	running  bool      // the command line is valid and the command has started
}

func (a *app) root() *cobra.Command {
	version, format := false, outputFlag{}
	root := &cobra.Command{
		Use:           "flotilla",
		Short:         "A replicated, range-sharded key-value cluster that speaks TiKV's protocol",
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          subcommand,
		RunE: func(c *cobra.Command, _ []string) error {
			if version {
				return a.printVersion(format.json())
			}
			return c.Help()
		},
		PersistentPreRun: func(*cobra.Command, []string) {
			a.running = true
		},
	}
	root.Flags().BoolVar(&version, "version", false, "print version information")
	format.addLocal(root, "for --version: table or json")
	root.AddGroup(
		&cobra.Group{ID: "try", Title: "Try it out:"},
		&cobra.Group{ID: "run", Title: "Run one role per process:"},
		&cobra.Group{ID: "use", Title: "Use and manage a cluster:"})
	for group, commands := range map[string][]*cobra.Command{
		"try": {a.demo(), a.dev()},
		"run": {a.store(), a.scheduler()},
		"use": {a.kv(), a.txn(), a.gc(), a.status(), a.member(), a.region(), a.operator(), a.balance(), a.explain(), a.settings(), a.recover(), a.fsck(), a.cert(), a.bench(), a.version()},
	} {
		for _, c := range commands {
			c.GroupID = group
			root.AddCommand(c)
		}
	}
	root.AddCommand(a.fsckWorker())
	acceptDays(root)
	return root
}

// subcommand rejects arguments to a command group, and suggests the nearest subcommand.
func subcommand(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	text := fmt.Sprintf("unknown command %q for %q", args[0], c.CommandPath())
	c.SuggestionsMinimumDistance = 2
	if near := c.SuggestionsFor(args[0]); len(near) > 0 {
		text += "; the nearest is " + strings.Join(near, " or ")
	}
	return errors.New(text)
}
