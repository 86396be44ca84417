package setup

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security/authority"
)

// App returns the command app.
func App(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "app",
		Short: "Add, list and remove applications",
		Long: `Add, list and remove applications. An application is a user with a permission on a keyspace.
See docs/run/applications.md.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(appAddCommand(con), appListCommand(con), appShowCommand(con), appRemoveCommand(con), appFoldersCommand(con))
	c.AddCommand(appRekeyCommand(con), appEnsureCommand(con))
	return c
}

// appCommand is what the subcommands of flotilla app share.
type appCommand struct {
	command.Flags
	con *command.Console
}

// addChangeFlags adds the flags of a subcommand that waits for the stores.
func (a *appCommand) addChangeFlags(c *cobra.Command) {
	a.Add(c)
	a.SetDefaultTimeout(c, time.Minute)
}

// usesTLS reports whether the cluster's users have certificates. Those of flotilla dev have none.
func (a *appCommand) usesTLS() bool {
	_, scheme, _ := a.HTTPClient() // the first call reports a bad certificate
	return scheme == "https"
}

// directory returns the directory of flotilla init that contains the administrator's folder, or "".
func (a *appCommand) directory() string {
	dir := filepath.Join(a.ClientDir, "..")
	if a.ClientDir == "" || !authority.Dir(dir).HasHosts() {
		return ""
	}
	return dir
}

// readCluster reads the directory that contains the administrator's folder.
func (a *appCommand) readCluster() (cluster, error) {
	if dir := a.directory(); dir != "" {
		return readCluster(dir)
	}
	return cluster{}, usage("this command needs the authority's key: set --client-dir or %s to the folder admin, "+
		"inside the directory that flotilla init has written", clientdir.Variable)
}

// folderOf returns the path of an application's folder beside the administrator's, or "". The folder
// of a host or a person names no keyspace.
func (a *appCommand) folderOf(name string) string {
	if a.directory() == "" || checkAppName(name) != nil {
		return ""
	}

	folder := filepath.Join(a.directory(), name)
	if s, err := clientdir.Read(folder); err != nil || s.Keyspace == "" {
		return ""
	}
	if c, err := authority.Dir(a.directory()).Certificate(name); err != nil || certinfo.Of(c).Holder != name {
		return ""
	}
	return folder
}

func (a *appCommand) noteUnconfirmed(access *accessadmin.Access, what string) {
	if len(access.Unconfirmed) > 0 {
		a.con.Notef("these processes have not confirmed the %s yet: %s", what, strings.Join(access.Unconfirmed, ", "))
	}
}

func checkAppName(name string) error {
	if keyspace.CheckName(name) != nil || strings.ContainsAny(name[:1], "-_") {
		return usage("%.80q cannot name an application: use up to 64 letters, digits, hyphens and underscores, "+
			"and begin with a letter or a digit", name)
	}
	return checkNotReserved(name)
}

func checkNotReserved(name string) error {
	if name == backupUser || slices.Contains(authority.Roles, authority.Role(name)) {
		return usage("the cluster itself uses the name %s: choose another", name)
	}
	return nil
}

// appsNamed returns an entry for each keyspace of one application.
func appsNamed(ctx context.Context, api *admin.Client, name string) ([]admin.App, error) {
	list, _, err := api.Apps(ctx)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Apps, func(app admin.App) bool { return app.Name != name }), nil
}

func noSuchApp(name string) error {
	return command.Advise(command.NotFound("application "+command.AsTyped(name)), "flotilla app list")
}

// isRevoked reports whether all certificates of a user were revoked, without a successor.
func isRevoked(access *accessadmin.Access, user string) bool {
	if slices.ContainsFunc(access.Certificates, func(c accessadmin.Certificate) bool { return c.User == user && !c.Revoked }) {
		return false // flotilla cert add has replaced its key
	}
	if slices.ContainsFunc(access.Tokens, func(t accessadmin.Token) bool { return t.User == user }) {
		return false // the token is later than the revocation, which would have deleted it
	}
	return slices.ContainsFunc(access.RevokedUsers, func(r accessadmin.RevokedUser) bool {
		return r.User == user && r.ExceptSerial == ""
	})
}

// may returns what a permission allows, as a verb.
func may(permission string) string {
	if permission == accessadmin.Read {
		return "read"
	}
	return "read and write"
}
