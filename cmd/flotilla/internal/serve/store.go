package serve

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/node"
)

// Store returns the command store.
func Store(con *command.Console, b Build) *cobra.Command {
	flags := roleFlags{aliases: map[string]string{command.SchedulerVariable: "pd.endpoints"}}
	c := &cobra.Command{
		Use:   "store",
		Short: "Run a store, or manage the cluster's stores",
		Args:  command.Subcommand,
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
			limitMemory(cfg.InForce().Storage.MemoryLimit)
			return log.logExit(runRole(time.Duration(cfg.Server.DrainTimeout), log.reopen, func(ctx context.Context) (role, error) {
				return node.Start(ctx, node.Options{
					Config: cfg, Logger: log.Logger, LogLevel: log.level, GitHash: b.Commit, Release: b.Release, NewRaft: b.NewRaft,
				})
			}))
		},
	}
	flags.add(c, map[string][2]string{
		"addr":           {"server.addr", "address to listen on"},
		"advertise-addr": {"server.advertise-addr", "address that clients and other stores connect to"},
		"status-addr":    {"server.status-addr", "address for metrics, health checks and profiles"},
		"labels":         {"server.labels", "where the store is, as zone=a,rack=b"},
		"data-dir":       {"storage.data-dir", "data directory, used only by this store"},
		"engine":         {"storage.engine", "badger or pebble; defaults to the engine of an existing directory"},
		"scheduler":      {"pd.endpoints", "scheduler addresses, host:port[,...]"},
		"log-level":      {"log.level", "debug, info, warn or error; POST /config on the status port changes it while the process runs"},
		"log-file":       {"log.file.filename", "log to this file instead of standard error"},
	})
	return c
}
