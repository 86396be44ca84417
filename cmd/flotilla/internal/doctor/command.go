package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// Settings adds a server's flags to c. load fills target, which points to that server's defaults.
type Settings func(c *cobra.Command, target any) (load func() (config.Places, error))

// Command returns the command doctor.
func Command(con *command.Console, settings Settings) *cobra.Command {
	c := roleCommand(con, settings, "store", node.DefaultConfig(), alone(storeNeeds))
	c.Use, c.Short, c.Args = "doctor", "Check a machine before a server's first start", command.Subcommand
	c.Long = `Check the sync latency and free space of the disk, the limit for open files, the clock, the
ports and the connections to other servers, and say what to change. Nothing is left behind.

Put the word doctor before the server's own subcommand and flags, and run it as the server's user.
Without a subcommand, it checks the machine for a store.

The exit code is 4 if a check fails, and 0 if there are only warnings. See
docs/run/hosts.md#a-host-does-not-start.`
	c.Example = `  flotilla doctor
  flotilla doctor server --config /etc/flotilla/server.toml --peer 10.0.0.2:20160`
	c.AddCommand(
		roleCommand(con, settings, "server", serverconfig.Default(), serverNeeds),
		roleCommand(con, settings, "store", node.DefaultConfig(), alone(storeNeeds)),
		roleCommand(con, settings, "scheduler", server.DefaultConfig(), alone(schedulerNeeds)),
		roleCommand(con, settings, "gateway", gateway.DefaultConfig(), alone(gatewayNeeds)),
	)
	return c
}

// roleCommand returns the command for one kind of server, whose defaults are in cfg.
func roleCommand[C any](con *command.Console, settings Settings, role string, cfg C, needsOf func(*C, config.Places) []needs) *cobra.Command {
	c := &cobra.Command{Use: role, Short: "Check this machine for a " + role, Args: cobra.NoArgs}
	load := settings(c, &cfg)
	var format command.Format
	format.AddLocal(c, "output format: table or json")
	peers := c.Flags().StringSlice("peer", nil, "other servers to connect to, as host:port[,...]; can be repeated")
	strict := c.Flags().Bool("strict", false, "exit with code 4 after a warning too")
	timeout := c.Flags().Duration("timeout", 3*time.Second, "how long to wait for a peer, a host name or the disk")
	c.RunE = func(*cobra.Command, []string) error {
		if *timeout <= 0 {
			return command.Usage(errors.New("--timeout must be positive"))
		}
		places, err := load()
		if errors.As(err, new(config.Errors)) {
			return command.Advise(err, "correct the settings; flotilla "+role+" --print-config shows every key of a "+role)
		} else if err != nil {
			return err
		}
		all := needsOf(&cfg, places)
		for _, peer := range *peers {
			if addr := hostPort(peer); !network.IsAddr(addr) || network.IsWildcard(addr) {
				return command.Usage(fmt.Errorf("--peer %q is not the host:port of a server", peer))
			}
		}
		all[len(all)-1].addPeers("--peer", *peers...)
		return command.Interruptible(func(ctx context.Context) error {
			r := newReport(role, examineAll(ctx, all, *timeout))
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err := con.PrintResult(&format, r, func() { r.print(con.Out) }); err != nil {
				return err
			}
			return r.err(*strict)
		})
	}
	return c
}
