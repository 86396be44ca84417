package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Host returns the command host.
func Host(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "host",
		Short: "List, check and remove the cluster's machines",
		Long: `Manage all servers of a machine together. A host is the name or IP address that its servers
advertise. To add one, use flotilla init. See docs/run/hosts.md.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	c.AddCommand(hostList(con, f), hostCanStop(con, f), hostRemove(con, f), hostForgetGateway(con, f))
	return c
}

// oneHost checks the arguments of a command that takes a host.
var oneHost = cobra.MatchAll(cobra.ExactArgs(1), func(_ *cobra.Command, args []string) error {
	if name := args[0]; strings.Trim(name, ".") == "" || strings.ContainsAny(name, `:/\, `) && net.ParseIP(name) == nil {
		return fmt.Errorf("%q is not a host: give one name or IP address without a port, as in flotilla host list", name)
	}
	return nil
})

func unknownHost(name string) error {
	return command.Advise(command.NotFound("host "+name), "flotilla host list")
}

func hostList(con *command.Console, f *clusterFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the hosts and the state of their servers",
		Long: `List each host with its scheduler, its stores and its gateway, and the releases of the first two.
The layout is one process if flotilla server runs the host's store, and otherwise separate roles.
A gateway is unreachable if it has reported recently, but does not respond to this machine.`,
		Example: "  flotilla host list\n  flotilla host list -o json | jq -r '.[].name'",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				list, _, err := f.readHosts(ctx, api)
				if err != nil {
					return err
				}

				for _, h := range list {
					h.Stores = h.PresentStores()
				}
				list = slices.DeleteFunc(list, func(h *hosts.Host) bool { return describeServers(h) == "" })
				return con.PrintResult(&f.Format, list, func() { printHosts(con.Out, list) })
			})
		},
	}
}

func printHosts(w io.Writer, list hosts.Cluster) {
	columns := []any{"host", "scheduler", "stores", "gateway", "layout", "release"}
	if slices.ContainsFunc(list, func(h *hosts.Host) bool { return h.Zone != "" }) {
		columns = append(columns, "zone")
	}

	t := command.NewTable(w, columns...)
	for _, h := range list {
		t.AppendRow(hostRow(h)[:len(columns)])
	}
	t.Render()
}

func hostRow(h *hosts.Host) table.Row {
	var schedulers, stores, gateways, releases []string
	for _, s := range h.Schedulers {
		if s.Leader {
			s.State += ", leader"
		}
		schedulers, releases = append(schedulers, s.State), append(releases, s.Release)
	}
	for _, s := range h.Stores {
		if s.Leaving {
			s.State += ", leaving"
		} else if s.Staged {
			s.State += ", staged"
		}
		stores, releases = append(stores, fmt.Sprintf("%d: %s", s.ID, s.State)), append(releases, s.Release)
	}
	for _, g := range h.Gateways {
		gateways = append(gateways, g.State)
	}

	slices.Sort(releases)
	releases = slices.DeleteFunc(slices.Compact(releases), func(r string) bool { return r == "" })
	cell := func(parts []string) string { return cmp.Or(strings.Join(parts, "; "), "-") }
	return table.Row{h.Name, cell(schedulers), cell(stores), cell(gateways), layoutOf(h), cell(releases), h.Zone}
}

// layoutOf says whether a host has one service or one for each role. Only its stores report that.
func layoutOf(h *hosts.Host) string {
	switch {
	case h.SingleProcess:
		return "one process"
	case len(h.Stores) > 0:
		return "separate roles"
	}
	return "-"
}

// describeServers returns "" for a host without servers.
func describeServers(h *hosts.Host) string {
	var parts []string
	for _, s := range h.Schedulers {
		parts = append(parts, fmt.Sprintf("a scheduler (%s)", s.State))
	}
	for _, s := range h.PresentStores() {
		parts = append(parts, fmt.Sprintf("store %d (%s, %s)", s.ID, s.State, command.Count(s.Replicas, "replica")))
	}
	for _, g := range h.Gateways {
		parts = append(parts, fmt.Sprintf("a gateway (%s)", g.State))
	}
	return strings.Join(parts, ", ")
}
