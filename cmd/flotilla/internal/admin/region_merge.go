package admin

import (
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

func regionMerge(con *command.Console, f *clusterFlags) *cobra.Command {
	return regionVerb(con, f, &operatorFlags{}, "merge-region", &cobra.Command{
		Use:   "merge SOURCE TARGET",
		Short: "Merge a region into an adjacent region",
	})
}
