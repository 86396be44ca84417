package admin

import (
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

func regionTransfer(con *command.Console, f *clusterFlags) *cobra.Command {
	return regionVerb(con, f, &operatorFlags{}, "transfer ID STORE", "Transfer the leadership of a region to the replica on a store", "transfer-leader")
}
