package admin

import (
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

func regionMerge(con *command.Console, f *clusterFlags) *cobra.Command {
	return regionVerb(con, f, &operatorFlags{}, "merge SOURCE TARGET", "Merge region SOURCE into its neighbour TARGET", "merge-region")
}
