package setup

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// appFolders is a run of flotilla app folders.
type appFolders struct {
	appCommand
	dir     cluster
	written []appJSON
}

func appFoldersCommand(con *command.Console) *cobra.Command {
	a := &appFolders{appCommand: appCommand{con: con}}
	c := &cobra.Command{
		Use:   "folders",
		Short: "Write the missing folders of all applications",
		Long: `Write a client folder for each application that has none beside the administrator's, as after a
restore into a new cluster, or on a standby. Permissions and earlier certificates stay as they are.
Users whose certificates were all revoked get no folder, and a folder whose certificate is revoked
needs flotilla app rekey. The standby of a pair accepts the source's folders, and needs none.

An etcd application that has no port gets one. If its folder lists the gateways' own port,
the command corrects that. It can be repeated.`,
		Example: "  flotilla app folders --client-dir prod2/admin",
		Args:    cobra.NoArgs,
		RunE:    func(*cobra.Command, []string) error { return a.run() },
	}
	a.addChangeFlags(c)
	return c
}

func (a *appFolders) run() (err error) {
	if a.dir, err = a.readCluster(); err != nil {
		return err
	}

	a.written = []appJSON{}
	if err := a.WithAPI(a.writeAll); err != nil {
		for _, app := range a.written { // the next run would not name them
			a.con.Notef("wrote %s", a.dir.path(app.User))
		}
		return err
	}
	return a.con.PrintResult(&a.Format, map[string]any{"folders": a.written}, a.print)
}

func (a *appFolders) writeAll(ctx context.Context, api *admin.Client) error {
	access, _, err := accessadmin.New(api).Show(ctx)
	if err != nil {
		return err
	}
	list, _, err := api.Apps(ctx)
	if err != nil {
		return err
	}

	role, err := readRole(ctx, api)
	if err != nil {
		return err
	}

	for _, app := range onePerUser(list.Apps) {
		switch {
		case a.checkNotFollower(app.Name) != nil:
			a.con.Notef("user %s gets no folder, because the cluster's follower has that name", app.Name)
			continue
		case checkAppName(app.Name) != nil:
			a.con.Notef("user %q gets no folder, because an application cannot have that name: use flotilla cert add", app.Name)
			continue
		case isRevoked(access, app.Name) && !a.dir.has(app.Name):
			a.con.Notef("user %s gets no folder, because it was revoked: if only its key was replaced, run "+
				"flotilla app rekey %[1]s, and otherwise flotilla app remove %[1]s", app.Name)
			continue
		case app.Etcd && app.Port == 0:
			opened, _, err := api.OpenEtcdPort(ctx, a.dir.portRequest(app.Keyspace, 0))
			if err != nil {
				return err
			}
			app.Port = opened.Port
			a.con.Notef("the cluster had no port for application %s, and now has port %d", app.Name, app.Port)
		}

		if err := a.write(app); err != nil {
			return err
		}

		// A standby revokes the folder when the source replaces the application's key.
		if certificate, err := a.dir.clientCertificate(app.Name); err == nil && revokes(access, certificate) {
			a.con.Notef("the certificate in %s is revoked: %s", a.dir.path(app.Name), a.dir.adviseRekey(app.Name, role))
		}
	}
	a.noteRole(role)
	return nil
}

// onePerUser chooses the keyspace that each folder selects: the one with the user's name, or else the
// first that the user may write. The entries of a user are adjacent.
func onePerUser(all []admin.App) (chosen []admin.App) {
	for _, app := range all {
		switch last := len(chosen) - 1; {
		case app.State == admin.AppDropped:
		case last < 0 || chosen[last].Name != app.Name:
			chosen = append(chosen, app)
		case chosen[last].Keyspace == app.Name:
		case app.Keyspace == app.Name, app.Permission == accessadmin.Write && chosen[last].Permission == accessadmin.Read:
			chosen[last] = app
		}
	}
	return chosen
}

// write creates an application's folder, or corrects its endpoints.
func (a *appFolders) write(app admin.App) error {
	folder := filepath.Join(a.dir.abs, app.Name)
	isNew := !a.dir.has(app.Name)
	if isNew {
		if err := a.dir.addClient(app.Name, app.Keyspace); err != nil {
			return err
		}
	}

	settings, err := clientdir.Read(folder)
	if err != nil {
		a.con.Notef("user %s gets no folder, because %s is in the way: %v", app.Name, a.dir.path(app.Name), err)
		return nil
	}

	result := appJSON{Grant: accessadmin.Grant{User: app.Name, Right: app.Permission, Keyspace: app.Keyspace}, ClientDir: folder}
	isOwnPort := func(url string) bool { return strings.HasSuffix(url, ":8379") }
	needsPort := app.Etcd && settings.Keyspace == app.Keyspace && (isNew || slices.ContainsFunc(settings.Gateways, isOwnPort))
	if needsPort {
		settings.Gateways = a.dir.etcdSettings(app.Keyspace, app.Port).Gateways
		result.EtcdEndpoints = settings.Gateways
		if err := a.dir.writeSettings(app.Name, settings); err != nil {
			return err
		}
	}

	if isNew || needsPort {
		a.written = append(a.written, result)
	}
	return nil
}

func (a *appFolders) print() {
	if len(a.written) == 0 {
		a.con.Printf("No folder was written.\n")
		return
	}

	a.con.Printf("Give each application its folder:\n")
	for _, app := range a.written {
		a.con.Printf("  %s may %s keyspace %s", a.dir.argument(app.User), may(app.Right), app.Keyspace)
		if len(app.EtcdEndpoints) > 0 {
			a.con.Printf(" at %s", strings.Join(app.EtcdEndpoints, ","))
		}
		a.con.Printf("\n")
	}
}
