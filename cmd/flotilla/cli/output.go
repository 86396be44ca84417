package cli

import (
	"bufio"
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// output records the first write error, so that commands need not check every write.
type output struct {
	to     io.Writer
	failed error // the first
}

func (o *output) Write(p []byte) (int, error) {
	n, err := o.to.Write(p)
	if o.failed == nil {
		o.failed = err
	}
	return n, err
}

// buffered calls do with an app that buffers its output, and flushes it, also after an error.
func (a *app) buffered(do func(*app) error) error {
	out := bufio.NewWriter(a.out)
	err := do(&app{out: out, err: a.err})
	return cmp.Or(err, out.Flush())
}

// notef prints a remark that is not part of the result.
func (a *app) notef(format string, args ...any) {
	fmt.Fprintf(a.err, "flotilla: "+format+"\n", args...)
}

// outputFlag chooses between text for people and JSON for programs.
type outputFlag struct{ format string }

func (o *outputFlag) add(c *cobra.Command) {
	o.format = "table"
	c.PersistentFlags().VarP(o, "output", "o", "table or json")
}

// addLocal adds the flag to c, but not to its subcommands.
func (o *outputFlag) addLocal(c *cobra.Command, usage string) {
	o.format = "table"
	c.Flags().VarP(o, "output", "o", usage)
}

func (o *outputFlag) json() bool { return o.format == "json" }

// String, Set and Type implement pflag.Value, so that an unknown format is a usage error.
func (o *outputFlag) String() string { return o.format }

func (o *outputFlag) Type() string { return "format" }

func (o *outputFlag) Set(format string) error {
	if format != "table" && format != "json" {
		return fmt.Errorf("%q is not table or json", format)
	}
	o.format = format
	return nil
}
