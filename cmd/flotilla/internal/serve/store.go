package serve

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/caller"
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
			if done, err := flags.load(c, con, &cfg); done {
				return err
			} else if err != nil {
				return logStartError(cfg.Log, err)
			}
			log, err := openLog(con.Err, cfg.Log)
			if err != nil {
				return err
			}
			flags.logWarnings(log.Logger)
			limitMemory(cfg.InForce().Storage.MemoryLimit)
			pacing, stop := context.WithCancel(context.Background())
			defer stop()
			go paceCollector(pacing, cfg.InForce().Storage.MemoryLimit)

			return log.logExit(runRole(time.Duration(cfg.Server.DrainTimeout), log.reopen, func(ctx context.Context) (role, error) {
				n, err := node.Start(ctx, node.Options{
					Config: cfg, Logger: log.Logger, LogLevel: log.level, GitHash: b.Commit, Release: b.Release, NewRaft: b.NewRaft,
				})
				return n, cmp.Or(caller.OwnRevocation(err, &cfg.Security), err)
			}))
		},
	}
	flags.add(c, storeKeys)
	return c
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
