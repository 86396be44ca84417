package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// shortenUsage makes the help of root and of all commands below it show --yes, where pflag would
// write --yes[=true|false].
func shortenUsage(root *cobra.Command) {
	usage := root.UsageFunc()
	root.SetUsageFunc(func(c *cobra.Command) error {
		c.Flags().VisitAll(hideBoolValues) // only now has cobra added --help and the inherited flags
		return usage(c)
	})
}

func hideBoolValues(f *pflag.Flag) {
	if f.Value.Type() == "bool" {
		f.Value = plainBool{f.Value}
	}
}

// plainBool lacks the method IsBoolFlag, for which pflag lists the two values.
type plainBool struct{ pflag.Value }
