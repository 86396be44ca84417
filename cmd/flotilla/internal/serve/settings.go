package serve

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// Settings gives another command the flags that configure a server. target points to the default
// configuration of that server. load fills and validates it as the server would.
func Settings(c *cobra.Command, target any) (load func() (config.Places, error)) {
	var flags roleFlags
	switch target.(type) {
	case *serverconfig.Config:
		flags.addSettings(c, serverKeys)
	case *node.Config:
		flags.aliases = endpointAliases
		flags.addSettings(c, storeKeys)
	case *server.Config:
		flags.addSettings(c, schedulerKeys)
	case *gateway.Config:
		flags.aliases = endpointAliases
		flags.addSettings(c, gatewayKeys)
	default:
		panic(fmt.Sprintf("%T is not the configuration of a server", target))
	}
	return func() (config.Places, error) {
		wrong, err := flags.read(c, target.(roleConfig))
		for _, warning := range flags.warnings {
			c.PrintErrln("flotilla: warning:", warning)
		}
		if len(wrong) > 0 {
			err = command.BadConfig(wrong)
		}
		return flags.places, err
	}
}
