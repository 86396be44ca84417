package admin

import (
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

func operatorCancel(con *command.Console, f *clusterFlags) *cobra.Command {
	c := operatorVerb(con, f, "cancel REGION", "Cancel a region's operator; a step that was already sent may still take effect", true)
	c.Aliases = []string{"remove"} // pd-ctl's word
	return c
}
