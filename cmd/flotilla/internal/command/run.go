package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
)

// ChildExit makes [Run] return the exit code of a child process, and print nothing.
type ChildExit int

func (e ChildExit) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// Run executes one command line on the commands that newRoot creates. It prints the error, if there
// is one, and returns the exit code.
func Run(newRoot func(*Console) *cobra.Command, args []string, stdout, stderr io.Writer) int {
	results, remarks := Abandonable(stdout), Abandonable(stderr)
	out := &output{to: Escaped(results)}
	con := &Console{Out: out, Err: Escaped(remarks), Verbatim: results, stdout: stdout}
	if file, ok := stderr.(*os.File); ok && IsTerminal(file) {
		con.terminal = remarks
	}
	if file, ok := stdout.(*os.File); ok {
		con.outIsTerminal = IsTerminal(file)
	}

	c, err := con.Execute(newRoot(con), args)
	if errors.As(err, new(*fatalInterrupt)) {
		defer raiseInterrupt() // after the error is printed
	}
	if code, ok := errors.AsType[ChildExit](err); ok {
		return int(code)
	}
	if err == nil && out.failed != nil {
		err = fmt.Errorf("not all of the output was written: %w", out.failed)
	}
	if err != nil {
		printError(con.Err, err, c.CommandPath())
	}
	return ExitCode(err)
}

// Execute runs one command line, and returns the command that it names.
func (con *Console) Execute(root *cobra.Command, args []string) (*cobra.Command, error) {
	started := false
	root.SilenceErrors, root.SilenceUsage = true, true
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		started = true
		return UseClientDir(c)
	}
	root.SetArgs(args)
	root.SetOut(con.Out)
	root.SetErr(con.Err)
	c, err := root.ExecuteC()
	if err != nil && !started { // cobra has rejected the command line
		err = Usage(err)
	}
	return c, err
}

// Subcommand rejects arguments to a command group, and suggests the nearest subcommand.
func Subcommand(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	text := fmt.Sprintf("unknown command %q for %q", args[0], c.CommandPath())
	// A command that begins with the word is nearer than one that only resembles it.
	var near []string
	for _, distance := range []int{0, 2} {
		if c.SuggestionsMinimumDistance = distance; len(near) == 0 {
			near = c.SuggestionsFor(args[0])
		}
	}
	if len(near) == 0 { // the name of the group may be missing
		for _, group := range c.Commands() {
			if found, _, _ := group.Find(args[:1]); found != group && found.IsAvailableCommand() {
				near = append(near, group.Name()+" "+found.Name())
			}
		}
	}
	if len(near) > 0 {
		text += "; the nearest is " + strings.Join(near, " or ")
	}
	return errors.New(text)
}
