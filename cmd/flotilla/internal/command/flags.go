package command

import (
	"fmt"

	"github.com/spf13/cobra"
)

// Flags are the flags of a command that talks to a cluster and prints a result.
type Flags struct {
	Cluster
	Format
}

// Add adds the flags to c and its subcommands.
func (f *Flags) Add(c *cobra.Command) {
	f.Cluster.add(c)
	f.Format.Add(c)
}

// Format chooses between text for people and JSON for programs.
type Format struct{ name string }

// Add adds the flag --output to c and its subcommands.
func (o *Format) Add(c *cobra.Command) {
	o.name = "table"
	c.PersistentFlags().VarP(o, "output", "o", "output format: table or json")
}

// AddLocal adds the flag to c, but not to its subcommands.
func (o *Format) AddLocal(c *cobra.Command, usage string) {
	o.name = "table"
	c.Flags().VarP(o, "output", "o", usage)
}

// JSON reports whether the user has asked for JSON.
func (o *Format) JSON() bool { return o.name == "json" }

// String, Set and Type implement pflag.Value, so that an unknown format is a usage error.
func (o *Format) String() string { return o.name }

func (o *Format) Type() string { return "format" }

func (o *Format) Set(format string) error {
	if format != "table" && format != "json" {
		return fmt.Errorf("%q is not table or json", format)
	}
	o.name = format
	return nil
}
