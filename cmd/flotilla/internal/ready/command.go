package ready

import (
	"cmp"
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/network"
)

// defaultAddrs has the address at which each role serves its probes by default.
var defaultAddrs = map[string]string{"store": "127.0.0.1:20180", "scheduler": "127.0.0.1:2381", "gateway": "127.0.0.1:8379"}

// Command returns the command ready.
func Command(con *command.Console) *cobra.Command {
	var (
		flags      command.Flags
		live, wait bool
	)
	c := &cobra.Command{
		Use:   "ready store|scheduler|gateway|HOST:PORT",
		Short: "Check whether a server is ready for requests",
		Long: `Check whether one store, scheduler or gateway is ready for requests. A role stands for its default
port on this machine. Otherwise give the address of a status port, or of a gateway.

The exit code is 0 if the server is ready, 4 if it is not, 5 if it cannot be reached, and 8 if it
rejects the certificate. For the health of the whole cluster, use flotilla status --check.`,
		Example: `  flotilla ready store
  flotilla ready 10.0.0.1:2381 --wait --timeout 5m`,
		ValidArgs: []string{"store", "scheduler", "gateway"},
		RunE: func(_ *cobra.Command, args []string) error {
			addr, err := address(args)
			if err = cmp.Or(err, flags.CheckConnection()); err != nil {
				return err
			}
			p := prober{addr: addr, state: "ready"}
			if live {
				p.state = "live"
			}
			if p.client, p.scheme, err = flags.HTTPClient(); err != nil {
				return err
			}
			ctx, stop := command.UntilSignal(context.Background(), nil)
			defer stop()
			limited, cancel := context.WithTimeout(ctx, flags.Timeout)
			defer cancel()
			ask := p.ask
			if wait {
				ask = p.await
			}
			if err := ask(limited); err != nil {
				return command.Interrupted(ctx, err)
			}
			return con.PrintResult(&flags.Format, map[string]string{"addr": addr, "state": p.state}, func() { con.Printf("%s is %s\n", addr, p.state) })
		},
	}
	flags.AddConnection(c)
	flags.Format.Add(c)
	c.Flags().BoolVar(&live, "live", false, "check only that the process works, even if it still waits for others")
	c.Flags().BoolVar(&wait, "wait", false, "ask again until the check passes or --timeout ends")
	return c
}

// address returns the host and port that the arguments name.
func address(args []string) (string, error) {
	const choices = "store, scheduler, gateway or host:port"
	if len(args) != 1 {
		return "", command.Usage(fmt.Errorf("name one server: %s", choices))
	}
	addr := cmp.Or(defaultAddrs[args[0]], args[0])
	if u, err := url.Parse("//" + addr); err != nil || u.Host != addr || u.Hostname() == "" || !network.IsAddr(addr) {
		return "", command.Usage(fmt.Errorf("%q is not %s", addr, choices))
	}
	return addr, nil
}
