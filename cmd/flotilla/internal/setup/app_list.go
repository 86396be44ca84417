package setup

import (
	"cmp"
	"context"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func appListCommand(con *command.Console) *cobra.Command {
	a := &appCommand{con: con}
	c := &cobra.Command{
		Use:   "list",
		Short: "List the applications and their endpoints",
		Long: `List the users that have a permission on a keyspace, and the endpoints at which the running
gateways serve them. While permissions are on, only administrators see other users.`,
		Example: "  flotilla app list",
		Args:    cobra.NoArgs,
		RunE:    func(*cobra.Command, []string) error { return a.WithAPI(a.list) },
	}
	a.Add(c)
	return c
}

func (a *appCommand) list(ctx context.Context, api *admin.Client) error {
	list, _, err := api.Apps(ctx)
	if err != nil {
		return err
	}

	defer command.NoteRole(ctx, a.con, api)
	return a.con.PrintResult(&a.Format, list, func() {
		if len(list.Apps) == 0 {
			a.printNoApps(ctx, api)
			return
		}

		t := command.NewTable(a.con.Out, "name", "keyspace", "permission", "api", "endpoints")
		for _, app := range list.Apps {
			t.AppendRow(table.Row{command.AsTyped(app.Name), keyspaceOf(app), app.Permission, apiOf(app), endpointsOf(app)})
		}
		t.Render()
	})
}

func (a *appCommand) printNoApps(ctx context.Context, api *admin.Client) {
	role, _ := readRole(ctx, api) // the advice is no reason to fail
	if role.serves() {
		a.con.Printf("no applications; flotilla app add creates one\n")
	} else {
		a.con.Printf("no applications\n")
	}
}

func appShowCommand(con *command.Console) *cobra.Command {
	a := &appCommand{con: con}
	c := &cobra.Command{
		Use:   "show NAME",
		Short: "Show the keyspace, endpoints and folder of an application",
		Example: `  flotilla app show kube
  flotilla app show kube -o json | jq -r '.apps[0].endpoints | join(",")'`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return a.WithAPI(func(ctx context.Context, api *admin.Client) error { return a.show(ctx, api, args[0]) })
		},
	}
	a.Add(c)
	return c
}

func (a *appCommand) show(ctx context.Context, api *admin.Client, name string) error {
	all, err := appsNamed(ctx, api, name)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return noSuchApp(name)
	}

	result := struct {
		Apps      []admin.App `json:"apps"`
		ClientDir string      `json:"client_dir,omitempty"`
	}{all, a.folderOf(name)}

	defer command.NoteRole(ctx, a.con, api)
	line := func(label string, value any) { a.con.Printf("%-12s %v\n", label, value) }
	return a.con.PrintResult(&a.Format, result, func() {
		line("application", command.AsTyped(name))
		if result.ClientDir != "" {
			line("folder", result.ClientDir)
		}

		for _, app := range all {
			line("keyspace", keyspaceOf(app))
			line("permission", app.Permission)
			line("api", apiOf(app))
			if app.Port != 0 {
				line("port", app.Port)
			}
			line("endpoints", endpointsOf(app))
			for _, u := range app.Unopened {
				line("not open on", u.Gateway+": "+whyUnopened(u))
			}
		}
	})
}

func keyspaceOf(app admin.App) string {
	if app.State == "enabled" {
		return app.Keyspace
	}
	return app.Keyspace + " (" + app.State + ")"
}

func apiOf(app admin.App) string {
	if app.Etcd {
		return "etcd"
	}
	return "flotilla"
}

func endpointsOf(app admin.App) string {
	if app.OutOfService {
		return "out of service: see flotilla status"
	}
	return cmp.Or(strings.Join(app.Endpoints, ","), "none")
}
