package command

import "github.com/spf13/cobra"

// LimitHelp ends the usage of a flag --limit whose value passes through [Console.Limit].
const LimitHelp = "; 0 means all, which is the default for a pipe or a file"

// Limit returns the value of the flag --limit of c, or 0 for no limit. The flag's default only keeps
// a terminal from being flooded. A program would take the first rows for the whole result.
func (con *Console) Limit(c *cobra.Command, value int) int {
	if con.OutIsTerminal() || c.Flags().Changed("limit") {
		return value
	}
	return 0
}
