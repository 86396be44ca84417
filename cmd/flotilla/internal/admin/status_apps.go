package admin

import (
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// shownApps is how many applications the text has, so that the health stays on the screen.
const shownApps = 10

func printApps(w io.Writer, apps []admin.App) {
	if len(apps) == 0 {
		return
	}

	fmt.Fprintln(w)
	t := command.NewTable(w, "application", "keyspace", "permission", "api", "endpoints")
	for i := range min(len(apps), shownApps) {
		a := &apps[i]
		keyspace, api := a.Keyspace, "HTTP, gRPC"
		if a.State != "enabled" {
			keyspace += " (" + a.State + ")"
		}
		if a.Etcd {
			api = "etcd"
		}
		t.AppendRow(table.Row{command.Printable([]byte(a.Name)), keyspace, a.Permission, api, describeEndpoints(a)})
	}
	t.Render()

	if len(apps) > shownApps {
		fmt.Fprintf(w, "(%d more; flotilla app list shows all)\n", len(apps)-shownApps)
	}
}

func describeEndpoints(a *admin.App) string {
	if a.OutOfService {
		return "out of service"
	}

	text := "no gateway serves it"
	if len(a.Endpoints) > 0 {
		text = command.Printable([]byte(strings.Join(a.Endpoints, ",")))
	}
	if len(a.Unopened) > 0 {
		text += " (not open on " + command.Count(len(a.Unopened), "gateway") + ")"
	}
	return text
}
