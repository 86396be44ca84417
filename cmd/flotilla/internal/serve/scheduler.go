package serve

import (
	"context"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// schedulerDrain is how long a shutdown waits for requests in progress.
const schedulerDrain = 5 * time.Second

// Scheduler returns the command scheduler.
func Scheduler(con *command.Console, b Build) *cobra.Command {
	flags := roleFlags{}
	c := &cobra.Command{
		Use:   "scheduler",
		Short: "Run a scheduler",
		Long: `Run a scheduler. The scheduler takes the place of TiKV's Placement Driver (PD): it tracks the
regions and stores, allocates timestamps, and repairs and balances the cluster.

A flag overrides an environment variable, and a variable overrides the configuration file. To
change the log level of a running process, send POST /config to its status port.

See docs/run/production.md for the setup, and docs/reference/configuration.md for all keys.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg := server.DefaultConfig()
			log, err := flags.begin(c, con, &cfg, &cfg.Log)
			if log == nil {
				return err
			}
			o := b.schedulerOptions(cfg, log.Logger, log.level)
			o.Places = flags.places
			return schedulerService(o).runAlone(log)
		},
	}
	flags.add(c, schedulerKeys)
	return c
}

func (b Build) schedulerOptions(cfg server.Config, log *slog.Logger, level *slog.LevelVar) server.Options {
	return server.Options{Config: cfg, Logger: log, LogLevel: level, Release: b.Release}
}

func schedulerService(o server.Options) service {
	return service{schedulerDrain, func(ctx context.Context, recovery *survivor.Request) (role, error) {
		o.Recovery = recovery
		return server.Start(ctx, o)
	}}
}

// schedulerKeys gives the key and the usage of each flag.
var schedulerKeys = map[string][2]string{
	"name":                  {"name", "name of this member"},
	"data-dir":              {"data-dir", "data directory, used only by this member"},
	"client-urls":           {"client-urls", "URL to listen on for clients and stores"},
	"advertise-client-urls": {"advertise-client-urls", "URL that clients and stores connect to"},
	"peer-urls":             {"peer-urls", "URL to listen on for other members"},
	"advertise-peer-urls":   {"advertise-peer-urls", "URL that other members connect to"},
	"initial-cluster":       {"initial-cluster", "all members of a new cluster, as name=peer-url,..."},
	"join":                  {"join", "comma-separated client URLs of the cluster to join; ignored once this member has data"},
	"moved-members":         {"moved-members", "new peer URLs after all members have changed their addresses, as name=peer-url,..."},
	"status-addr":           {"status-addr", "address for metrics, health checks and profiles"},
	"recover-cluster-id":    {"recover-cluster-id", "ID of a cluster that has lost its scheduler's data; needs an empty data directory"},
	"log-level":             {"log.level", "log level: debug, info, warn or error"},
	"log-file":              {"log.file.filename", "log to this file instead of standard error"},
}
