package serve

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
)

// Server returns the command server.
func Server(con *command.Console, b Build) *cobra.Command {
	flags := roleFlags{}
	c := &cobra.Command{
		Use:   "server",
		Short: "Run a host's scheduler, store and gateway in one process",
		Long: `Run the scheduler, the store and the gateway of a host in one process, with one configuration
file, one log and one memory limit. flotilla init writes that file. Its sections [scheduler],
[store] and [gateway] have the keys of the commands with these names.

On SIGTERM or Ctrl-C, the gateway, the store and the scheduler stop in this order, and each hands
over what it leads. A disk error ends the whole process. To run the other roles meanwhile, name
them in --roles.

A flag overrides an environment variable, and a variable overrides the configuration file. To
change the log level of a running process, send POST /config to either of its status ports.

See docs/run/production.md for the setup, and docs/reference/configuration.md for all keys.`,
		Example: `  flotilla server --config /etc/flotilla/server.toml
  flotilla server --config /etc/flotilla/server.toml --roles scheduler,gateway`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cfg := serverconfig.Default()
			log, err := flags.begin(c, con, &cfg, &cfg.Log)
			if log == nil {
				return err
			}
			cfg = cfg.Settled()
			defer budgetMemory(cfg.MemoryLimit)()

			ctx, stop := command.UntilSignal(context.Background(), log.reopen)
			defer stop()
			return log.logExit(newHostProcess(cfg, flags.places, log, b).run(ctx))
		},
	}
	flags.add(c, serverKeys)
	return c
}

// serverKeys gives the key and the usage of each flag.
var serverKeys = map[string][2]string{
	"roles":        {"roles", "the roles to run, such as store,gateway"},
	"memory-limit": {"memory-limit", "memory limit of the process, such as 8GiB"},
	"log-level":    {"log.level", "log level: debug, info, warn or error"},
	"log-file":     {"log.file.filename", "log to this file instead of standard error"},
}

// newHostProcess prepares the roles of a settled configuration.
//
// Only one role exports the metrics of the process, or a sum over all targets would count its CPU
// and its memory three times. That is the store, or else the scheduler, or else the gateway.
func newHostProcess(cfg serverconfig.Config, places config.Places, log *processLog, b Build) *hostProcess {
	p := &hostProcess{log: log.Logger, notify: notify, pause: restartPause}
	logOf := func(name string) *slog.Logger { return log.With("component", name) } // a store uses "role" for Raft
	hasStore, hasScheduler := cfg.Runs(clusterconfig.Store), cfg.Runs(clusterconfig.Scheduler)

	if cfg.Runs(clusterconfig.Gateway) {
		o := cfg.Gateway.Options()
		o.Logger, o.Sequencers = logOf(clusterconfig.Gateway), p.sequencers
		p.add(clusterconfig.Gateway, service{cfg.Gateway.Server.DrainTimeout.Std(), func(ctx context.Context, _ *survivor.Request) (role, error) {
			if hasStore || hasScheduler {
				o.Registry = prometheus.NewRegistry()
			}
			return startGateway(ctx, o)
		}})
	}
	if hasStore {
		o := b.storeOptions(cfg.Store, logOf(clusterconfig.Store), log.level)
		o.SingleProcess = true
		p.add(clusterconfig.Store, storeService(o))
	}
	if hasScheduler {
		o := b.schedulerOptions(cfg.Scheduler, logOf(clusterconfig.Scheduler), log.level)
		o.Places, o.NoProcessMetrics = places.Within(clusterconfig.Scheduler), hasStore
		p.add(clusterconfig.Scheduler, schedulerService(o))
	}
	return p
}
