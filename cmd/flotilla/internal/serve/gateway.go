package serve

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/internal/rpc/portmux"
)

// Gateway returns the command gateway.
func Gateway(con *command.Console) *cobra.Command {
	flags := roleFlags{aliases: endpointAliases}
	c := &cobra.Command{
		Use:   "gateway",
		Short: "Run a gateway for plain HTTP and gRPC clients",
		Long: `Run a gateway, through which programs without a TiKV client read, write and watch keys. One
port serves HTTP, gRPC, health checks and metrics. A gateway keeps no data, so you can run
several behind a load balancer.

It also serves the etcd API, on the port of each keyspace of flotilla app add --etcd. With --etcd,
you choose the address for a keyspace yourself.

A flag overrides an environment variable, and a variable overrides the configuration file.

See docs/run/gateways.md for the setup, and docs/reference/configuration.md for all keys.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg := gateway.DefaultConfig()
			log, err := flags.begin(c, con, &cfg, &cfg.Log)
			if log == nil {
				return err
			}
			defer budgetMemory(cfg.Gateway.MemoryLimit)()

			o := cfg.Options()
			o.Logger = log.Logger
			return service{cfg.Server.DrainTimeout.Std(), func(ctx context.Context, _ *survivor.Request) (role, error) {
				r, err := startGateway(ctx, o)
				return r, adviseOnPort(err)
			}}.runAlone(log)
		},
	}
	flags.add(c, gatewayKeys)
	return c
}

func startGateway(ctx context.Context, o gateway.Options) (role, error) {
	s, err := gateway.Start(ctx, o)
	return gatewayRole{s}, err
}

// adviseOnPort names the flag that sets a port which is in use.
func adviseOnPort(err error) error {
	if inUse, is := errors.AsType[*portmux.InUse](err); is {
		for flag, key := range gatewayKeys {
			if key[0] == inUse.Key {
				return command.Advise(err, "another port in --"+flag)
			}
		}
	}
	return err
}

// gatewayKeys gives the key and the usage of each flag.
var gatewayKeys = map[string][2]string{
	"addr":      {"server.addr", "address to listen on"},
	"etcd":      {"etcd.listen", "serve the etcd API, as keyspace=host:port; can be repeated"},
	"scheduler": {"pd.endpoints", "scheduler addresses, as host:port[,...]"},
	"log-level": {"log.level", "log level: debug, info, warn or error"},
	"log-file":  {"log.file.filename", "log to this file instead of standard error"},
}

type gatewayRole struct{ *gateway.Server }

func (g gatewayRole) Close(ctx context.Context) error {
	g.Shutdown(ctx)
	return nil
}
