package serve

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/kv/node"
)

// Store returns the command store.
func Store(con *command.Console, b Build) *cobra.Command {
	flags := roleFlags{aliases: endpointAliases}
	c := &cobra.Command{
		Use:   "store",
		Short: "Run a store, or manage the cluster's stores",
		Long: `Without a subcommand, run a store. A store holds replicas of regions and serves the requests of
clients, like a TiKV server. The subcommands manage the stores of a running cluster.

A flag overrides an environment variable, and a variable overrides the configuration file. To
change the log level of a running process, send POST /config to its status port.

See docs/run/production.md for the setup, and docs/reference/configuration.md for all keys.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg := node.DefaultConfig()
			log, err := flags.begin(c, con, &cfg, &cfg.Log)
			if log == nil {
				return err
			}
			defer budgetMemory(cfg.InForce().Storage.MemoryLimit)()
			return storeService(b.storeOptions(cfg, log.Logger, log.level)).runAlone(log)
		},
	}
	flags.add(c, storeKeys)
	return c
}

func (b Build) storeOptions(cfg node.Config, log *slog.Logger, level *slog.LevelVar) node.Options {
	return node.Options{Config: cfg, Logger: log, LogLevel: level, GitHash: b.Commit, Release: b.Release, NewRaft: b.NewRaft}
}

func storeService(o node.Options) service {
	return service{o.Config.Server.DrainTimeout.Std(), func(ctx context.Context, _ *survivor.Request) (role, error) {
		n, err := node.Start(ctx, o)
		return n, cmp.Or(caller.OwnRevocation(err, &o.Config.Security), err)
	}}
}

// storeKeys gives the key and the usage of each flag.
var storeKeys = map[string][2]string{
	"addr":           {"server.addr", "address to listen on"},
	"advertise-addr": {"server.advertise-addr", "address that clients and other stores connect to"},
	"status-addr":    {"server.status-addr", "address for metrics, health checks and profiles"},
	"labels":         {"server.labels", "location labels of the store, such as zone=a,rack=b"},
	"staged":         {"server.staged", "receive nothing until a plan admits this new store"},
	"data-dir":       {"storage.data-dir", "data directory, used only by this store"},
	"engine":         {"storage.engine", "storage engine: pebble (the default) or badger; an existing directory keeps its engine"},
	"scheduler":      {"pd.endpoints", "scheduler addresses, as host:port[,...]"},
	"log-level":      {"log.level", "log level: debug, info, warn or error"},
	"log-file":       {"log.file.filename", "log to this file instead of standard error"},
}

var endpointAliases = map[string]string{command.SchedulerVariable: "pd.endpoints"}
