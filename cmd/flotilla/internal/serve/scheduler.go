package serve

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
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
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg := server.DefaultConfig()
			if done, err := flags.load(c, con, &cfg); done {
				return err
			} else if err != nil {
				return logStartError(cfg.Log, err)
			}
			log, err := openLog(con.Err, cfg.Log)
			if err != nil {
				return err
			}
			return log.logExit(runRole(schedulerDrain, log.reopen, func(ctx context.Context) (role, error) {
				return server.Start(ctx, server.Options{Config: cfg, Logger: log.Logger, LogLevel: log.level, Release: b.Release, Places: flags.places})
			}))
		},
	}
	flags.add(c, map[string][2]string{
		"name":                  {"name", "name of this member"},
		"data-dir":              {"data-dir", "data directory, used only by this member"},
		"client-urls":           {"client-urls", "URL to listen on for clients and stores"},
		"advertise-client-urls": {"advertise-client-urls", "URL that clients and stores connect to"},
		"peer-urls":             {"peer-urls", "URL to listen on for other members"},
		"advertise-peer-urls":   {"advertise-peer-urls", "URL that other members connect to"},
		"initial-cluster":       {"initial-cluster", "all members of a new cluster, name=peer-url,..."},
		"join":                  {"join", "client URLs of a running cluster to join, URL,...; ignored once this member has data"},
		"moved-members":         {"moved-members", "new addresses of members that have all moved at once, name=peer-url,..."},
		"status-addr":           {"status-addr", "address for metrics, health checks and profiles"},
		"recover-cluster-id":    {"recover-cluster-id", "id of the cluster to take over after its scheduler's data is lost; needs an empty data directory"},
		"log-level":             {"log.level", "debug, info, warn or error; POST /config on the status port changes it while the process runs"},
		"log-file":              {"log.file.filename", "log to this file instead of standard error"},
	})
	return c
}
