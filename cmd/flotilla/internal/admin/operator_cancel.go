package admin

import (
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

func operatorCancel(con *command.Console, f *clusterFlags) *cobra.Command {
	c := operatorVerb(con, f, true, &cobra.Command{
		Use:   "cancel REGION",
		Short: "Cancel the operator of a region",
		Long: `Cancel the operator of a region.

A step that was already sent to a store may still take effect.`,
	})
	c.Aliases = []string{"remove"} // pd-ctl's word
	return c
}
