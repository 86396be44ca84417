package admin

import (
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// StoreCommands returns the subcommands of flotilla store, which manage the stores of a cluster.
func StoreCommands(con *command.Console) []*cobra.Command {
	return []*cobra.Command{
		storeList(con), storeShow(con), storeRemove(con), storeKeep(con), storeLabel(con), storeForget(con), storeCompact(con),
		storeCanStop(con),
	}
}
