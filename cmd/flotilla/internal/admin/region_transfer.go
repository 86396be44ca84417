package admin

import (
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

func regionTransfer(con *command.Console, f *clusterFlags) *cobra.Command {
	return regionVerb(con, f, &operatorFlags{}, "transfer-leader", &cobra.Command{
		Use:   "transfer ID STORE",
		Short: "Transfer the leadership of a region to a store",
	})
}
