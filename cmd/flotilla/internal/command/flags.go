package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Flags are the flags of a command that talks to a cluster and prints a result.
type Flags struct {
	Cluster
	Format
}

// Add adds the flags to c and its subcommands.
func (f *Flags) Add(c *cobra.Command) {
	f.Cluster.Add(c)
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

// FlagsFirst arranges words as the flags with their values, "--", and the arguments. The caller
// thus decides which words are flags, where pflag would take every word with a dash, such as -5.
func FlagsFirst(flags *pflag.FlagSet, words []string, isFlag func(i int) bool) []string {
	var named, args []string
	for i := 0; i < len(words); i++ {
		switch word := words[i]; {
		case !isFlag(i):
			args = append(args, word)
		case word == "--":
			return slices.Concat(named, []string{"--"}, args, words[i+1:])
		case !needsValue(flags, word):
			named = append(named, word)
		case i+1 == len(words):
			return append(named, word) // pflag reports the missing value
		default:
			i++
			named = append(named, word, words[i])
		}
	}
	return slices.Concat(named, []string{"--"}, args)
}

func needsValue(flags *pflag.FlagSet, word string) bool {
	flag := flags.Lookup(strings.TrimPrefix(word, "--"))
	if len(word) == 2 {
		flag = flags.ShorthandLookup(word[1:])
	}
	return flag != nil && flag.NoOptDefVal == ""
}
