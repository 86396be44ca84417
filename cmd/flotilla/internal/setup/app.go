package setup

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyspaces"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/security/authority"
)

// App returns the command app.
func App(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "app",
		Short: "Add applications to a cluster",
		Long: `Add applications to a cluster that flotilla init has created. To change or remove one, use
flotilla keyspace and flotilla access. See docs/run/production.md.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(appAddCommand(con))
	return c
}

// appAdd is a run of flotilla app add.
type appAdd struct {
	command.Flags
	con      *command.Console
	existing command.KeyspaceName
	readOnly bool
	etcd     bool
}

// appJSON is the result of flotilla app add.
type appJSON struct {
	accessadmin.Grant
	ClientDir string `json:"client_dir"`

	EtcdEndpoints []string `json:"etcd_endpoints,omitempty"`
	RestartHosts  []string `json:"restart_gateways,omitempty"` // the hosts that need a new gateway.toml
}

func appAddCommand(con *command.Console) *cobra.Command {
	a := &appAdd{con: con}
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Create the keyspace, user and folder of an application",
		Long: `Create a transactional keyspace and a user of the given name, permit the user to read and write
that keyspace, and write the user's client folder beside the administrator's.

The command needs the administrator's folder, because it signs a certificate with the authority's
key. With --keyspace it creates no keyspace, and gives the user an existing one.

With --etcd, the keyspace is for etcd's clients. The command also gives it a port in every
host's gateway.toml, and prints how to restart the gateways. See docs/build/etcd.md.`,
		Example: `  flotilla app add shop --client-dir prod/admin
  flotilla app add reports --keyspace shop --read-only
  flotilla app add kube --etcd`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return a.run(args[0]) },
	}
	a.Add(c)
	a.SetDefaultTimeout(c, time.Minute)
	c.Flags().Var(&a.existing, "keyspace", "`name` of an existing keyspace to use")
	c.Flags().BoolVar(&a.readOnly, "read-only", false, "with --keyspace: permit only reading")
	c.Flags().BoolVar(&a.etcd, "etcd", false, "add an application that uses etcd's API")
	return c
}

func (a *appAdd) run(name string) error {
	grant, err := a.grantFor(name)
	if err != nil {
		return err
	}
	c, err := a.readCluster()
	if err != nil {
		return err
	}
	if c.has(name) {
		return notMet("%s exists, and is not overwritten: choose another name", c.path(name))
	}

	// The folder comes first, because it is the only step that can be undone at once.
	if err := c.addClient(name, grant.Keyspace); err != nil {
		return err
	}
	err = a.WithAPI(func(ctx context.Context, api *admin.Client) error { return a.register(ctx, api, grant) })
	if err != nil {
		return errors.Join(err, os.RemoveAll(c.path(name)))
	}

	result := appJSON{Grant: grant, ClientDir: filepath.Join(c.abs, name)}
	if a.etcd {
		return a.serveEtcd(c, result)
	}
	return a.con.PrintResult(&a.Format, result, func() { a.print(c, grant) })
}

func (a *appAdd) grantFor(name string) (accessadmin.Grant, error) {
	grant := accessadmin.Grant{User: name, Right: accessadmin.Write, Keyspace: cmp.Or(string(a.existing), name)}
	switch {
	case keyspace.CheckName(name) != nil || strings.ContainsAny(name[:1], "-_"):
		return grant, usage("%.80q cannot name an application: use up to 64 letters, digits, hyphens and underscores, "+
			"and begin with a letter or a digit", name)
	case name == backupUser || slices.Contains(authority.Roles, authority.Role(name)):
		return grant, usage("the cluster itself uses the name %s: choose another", name)
	case a.readOnly && a.existing == "":
		return grant, usage("--read-only needs --keyspace, because nobody could write to a new one")
	case a.readOnly:
		grant.Right = accessadmin.Read
	}
	return grant, nil
}

// readCluster reads the directory that contains the administrator's folder.
func (a *appAdd) readCluster() (cluster, error) {
	dir := filepath.Join(a.ClientDir, "..")
	if a.ClientDir == "" || !authority.Dir(dir).HasHosts() {
		return cluster{}, usage("this command needs the authority's key: set --client-dir or %s to the folder admin, "+
			"inside the directory that flotilla init has written", clientdir.Variable)
	}
	return readCluster(dir)
}

// register creates the keyspace and the grant.
func (a *appAdd) register(ctx context.Context, api *admin.Client, grant accessadmin.Grant) error {
	if err := a.prepareKeyspace(ctx, keyspaceadmin.New(api), grant.Keyspace); err != nil {
		return err
	}

	access, _, err := accessadmin.New(api).Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{grant}})
	if err != nil {
		return err
	}

	if slices.ContainsFunc(access.Grants, func(g accessadmin.Grant) bool { return g.User == grant.User && g != grant }) {
		a.con.Notef("user %s also has earlier permissions, which flotilla access show lists", grant.User)
	}
	if !access.Enabled {
		a.con.Notef("permissions are off, so every user can read and write all keys until you run flotilla access enable")
	}
	if len(access.Unconfirmed) > 0 {
		a.con.Notef("these processes have not confirmed the grant yet: %s", strings.Join(access.Unconfirmed, ", "))
	}
	return nil
}

// prepareKeyspace sets a.etcd for an existing keyspace of etcd's API.
func (a *appAdd) prepareKeyspace(ctx context.Context, api *keyspaceadmin.Client, name string) error {
	if a.existing == "" {
		if err := a.createKeyspace(ctx, api, name); err != nil {
			return err
		}
	}
	if a.etcd { // also with --keyspace, which is how an interrupted run is completed
		return keyspaces.InitializeEtcd(ctx, &a.Cluster, name, a.con.Notef)
	}

	k, _, err := api.Show(ctx, name)
	a.etcd = err == nil && k.Etcd()
	return err
}

// createKeyspace rejects a name that is taken, so that nobody gets another application's keys by
// mistake.
func (a *appAdd) createKeyspace(ctx context.Context, api *keyspaceadmin.Client, name string) error {
	list, _, err := api.List(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(list.Keyspaces, func(k keyspaceadmin.Keyspace) bool { return k.Name == name }) {
		return notMet("keyspace %s exists: to give the application its keys, add --keyspace %[1]s", name)
	}

	req := keyspaceadmin.CreateRequest{Name: name, Kind: string(kind.Transactional)}
	if a.etcd {
		req = keyspaces.EtcdRequest(name, keyspaceadmin.Quota{})
	}
	_, _, err = api.Create(ctx, req)
	return command.StoppedWaiting(ctx, err, "the keyspace is not ready yet", "flotilla status")
}

func (a *appAdd) may() string {
	if a.readOnly {
		return "read"
	}
	return "read and write"
}

func (a *appAdd) print(c cluster, grant accessadmin.Grant) {
	a.con.Printf(`User %[1]s may %[2]s keyspace %[3]s. Give the application the folder %[4]s, and try it:
  flotilla kv scan --client-dir %[4]s
  curl -sS --cacert %[4]s/ca.pem --cert %[4]s/cert.pem --key %[4]s/key.pem '%[5]s/v1/scan?keyspace=%[3]s'
`, grant.User, a.may(), grant.Keyspace, c.argument(grant.User), c.clientSettings("").Gateways[0])
}
