package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyspaces"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// appAdd is a run of flotilla app add.
type appAdd struct {
	appCommand
	existing command.KeyspaceName
	readOnly bool
	etcd     bool
	token    bool
	port     uint16
	yes      bool

	dir    cluster // the zero value for a cluster without TLS, whose applications need no folder
	result appJSON

	claimed bool // this run has revoked the earlier certificates of the name
}

// appJSON is the result of flotilla app add.
type appJSON struct {
	accessadmin.Grant
	ClientDir string `json:"client_dir,omitempty"`

	EtcdEndpoints []string `json:"etcd_endpoints,omitempty"`

	Token       string `json:"token,omitempty"` // the secret
	TokenSerial string `json:"token_serial,omitempty"`
}

func appAddCommand(con *command.Console) *cobra.Command {
	a := &appAdd{appCommand: appCommand{con: con}}
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Create the keyspace, user and folder of an application",
		Long: `Create a transactional keyspace and a user of the given name, permit the user to read and write
that keyspace, and write the user's client folder beside the administrator's. Earlier certificates
of that name are revoked, and a folder that has one is replaced.

The command needs the administrator's folder, because it signs a certificate with the CA's
key. In a cluster without TLS, such as flotilla dev, it needs and writes no folder.

With --keyspace it creates no keyspace, and gives the user an existing one. A user who has that
keyspace already gets a further folder, and no further permission.

With --etcd, the keyspace is for etcd clients. It gets a port, which all gateways open without
a restart.

With --token, the command also prints a token, for a program that cannot present a certificate. It
works at the gateways, as a bearer token or as etcd's password, and selects the keyspace. Run
flotilla access token enable once before. See docs/run/applications.md.`,
		Example: `  flotilla app add shop --client-dir prod/admin
  flotilla app add reports --keyspace shop --read-only
  flotilla app add kube --etcd
  flotilla app add patroni --etcd --token`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return a.run(args[0]) },
	}
	a.addChangeFlags(c)
	c.Flags().Var(&a.existing, "keyspace", "`name` of an existing keyspace to use")
	c.Flags().BoolVar(&a.readOnly, "read-only", false, "with --keyspace: permit only reading")
	c.Flags().BoolVar(&a.etcd, "etcd", false, "add an application that uses the etcd API")
	c.Flags().BoolVar(&a.token, "token", false, "also create a token, which needs no client certificate")
	c.Flags().Uint16Var(&a.port, "etcd-port", 0, "`port` for the etcd API, instead of the next one from 8380")
	return command.AddYes(c, &a.yes)
}

func (a *appAdd) run(name string) error {
	if err := a.parse(name); err != nil {
		return err
	}

	if a.token && !a.usesTLS() {
		return notMet("tokens need a cluster with TLS: omit --token, since this cluster asks no client for a credential")
	}

	if err := a.checkNotFollower(name); err != nil {
		return err
	}

	// The folder comes first, because it is the only step that can be undone at once.
	if a.usesTLS() {
		if err := a.writeFolder(name); err != nil {
			return err
		}
	}
	if err := a.WithAPI(a.register); err != nil {
		if a.hasFolder() {
			err = errors.Join(err, os.RemoveAll(a.result.ClientDir))
		}
		return err
	}
	return a.con.PrintResult(&a.Format, a.result, a.print)
}

func (a *appAdd) parse(name string) error {
	a.result.Grant = accessadmin.Grant{User: name, Right: accessadmin.Write, Keyspace: cmp.Or(string(a.existing), name)}
	switch {
	case a.port != 0 && !a.etcd && a.existing == "":
		return usage("--etcd-port needs --etcd")
	case a.readOnly && a.existing == "":
		return usage("--read-only needs --keyspace, because nobody could write to a new one")
	case a.readOnly:
		a.result.Right = accessadmin.Read
	}
	return checkAppName(name)
}

func (a *appAdd) hasFolder() bool { return a.result.ClientDir != "" }

func (a *appAdd) writeFolder(name string) (err error) {
	if a.dir, err = a.readCluster(); err != nil {
		return err
	}

	var access *accessadmin.Access
	if err := a.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
		if err := a.checkServing(ctx, api); err != nil { // a revoked folder is about to be replaced
			return err
		}
		access, _, err = accessadmin.New(api).Show(ctx)
		return err
	}); err != nil {
		return err
	}

	replaces := a.dir.has(name)
	if replaces {
		if err := a.checkFolderRevoked(name, access); err != nil {
			return err
		}
	}
	if err := a.confirmRevokedUser(name, access); err != nil {
		return err
	}
	if replaces {
		a.con.Notef("replacing %s, whose certificate is revoked", a.dir.path(name))
		if err := clientdir.Remove(a.dir.path(name)); err != nil {
			return err
		}
	}

	a.result.ClientDir = filepath.Join(a.dir.abs, name)
	return a.dir.addClient(name, a.result.Keyspace)
}

// confirmRevokedUser warns if a revoked user still has permissions. Another copy of the folders may have
// its new key, of which the cluster knows nothing until that key connects.
func (a *appAdd) confirmRevokedUser(name string, access *accessadmin.Access) error {
	granted := slices.ContainsFunc(access.Grants, func(g accessadmin.Grant) bool { return g.User == name })
	if !granted || !isRevoked(access, name) {
		return nil
	}
	warning := fmt.Sprintf("user %s was revoked, and any folder that was created for it since will be revoked too", name)
	return a.WarnAndConfirm(a.con, a.yes, warning, "Give the user a new folder?")
}

// checkFolderRevoked fails unless the folder of a name has a client's certificate that is revoked.
func (a *appAdd) checkFolderRevoked(name string, access *accessadmin.Access) error {
	certificate, err := a.dir.clientCertificate(name)
	switch path := a.dir.path(name); {
	case err == nil && revokes(access, certificate):
		return nil
	case a.token:
		return notMet("%s exists, and is not overwritten: choose another name, or give that application a token with "+
			"flotilla access token add %s --keyspace %s", path, name, a.result.Keyspace)
	default:
		return notMet("%s exists, and is not overwritten: choose another name, or replace that application's key with "+
			"flotilla app rekey %s", path, name)
	}
}

// register changes the cluster. The checks come first, and then the keyspace, so that a command that
// fails revokes nothing. The grant comes last, so that earlier certificates never have it.
func (a *appAdd) register(ctx context.Context, api *admin.Client) error {
	if err := a.checkServing(ctx, api); err != nil {
		return err
	}

	initialize := a.etcd // also with --keyspace, which is how an interrupted run is completed
	list, _, err := keyspaceadmin.New(api).List(ctx)
	if err != nil {
		return err
	}
	if err := a.checkKeyspace(list); err != nil {
		return err
	}
	if err := a.checkTokens(ctx, accessadmin.New(api)); err != nil {
		return err
	}
	if _, _, err := a.examineName(ctx, accessadmin.New(api), list); err != nil {
		return err
	}
	if err := a.preparePort(ctx, api); err != nil {
		return err
	}

	if err := a.createKeyspace(ctx, keyspaceadmin.New(api)); err != nil {
		return err
	}
	if initialize {
		if err := keyspaces.InitializeEtcd(ctx, &a.Cluster, a.result.Keyspace); err != nil {
			return err
		}
	}
	if err := a.openPort(ctx, api); err != nil {
		return err
	}
	if err := a.claimAndGrant(ctx, accessadmin.New(api), list); err != nil {
		return err
	}
	if err := a.addToken(ctx, accessadmin.New(api)); err != nil {
		return err
	}

	a.awaitGateways(ctx, api)
	return nil
}

func findKeyspace(list *keyspaceadmin.List, name string) *keyspaceadmin.Keyspace {
	if i := slices.IndexFunc(list.Keyspaces, func(k keyspaceadmin.Keyspace) bool { return k.Name == name }); i >= 0 {
		return &list.Keyspaces[i]
	}
	return nil
}

func isDropped(k *keyspaceadmin.Keyspace) bool {
	return k != nil && (!k.DropAt.IsZero() || k.State == keyspaceadmin.Archived)
}

// checkKeyspace rejects a name that is taken, so that nobody gets another application's keys by
// mistake. It sets a.etcd for an existing etcd keyspace.
func (a *appAdd) checkKeyspace(list *keyspaceadmin.List) error {
	name := a.result.Keyspace
	switch k := findKeyspace(list, name); {
	case k == nil && a.existing != "":
		return command.Advise(command.NotFound("keyspace "+name), "flotilla keyspace list")
	case k == nil:
	case isDropped(k):
		return notMet("keyspace %s is dropped, but not deleted yet: flotilla keyspace enable %[1]s brings it back, "+
			"and flotilla keyspace drop %[1]s --now frees its name", name)
	case a.existing == "":
		return notMet("keyspace %s exists: to give the application its keys, add --keyspace %[1]s", name)
	case !k.Etcd() && (a.etcd || a.port != 0):
		return command.NotForEtcd(name)
	default:
		a.etcd = k.Etcd()
	}
	return nil
}

func (a *appAdd) createKeyspace(ctx context.Context, api *keyspaceadmin.Client) error {
	if a.existing != "" {
		return nil
	}

	req := keyspaceadmin.CreateRequest{Name: a.result.Keyspace, Kind: string(kind.Transactional)}
	if a.etcd {
		req = keyspaces.EtcdRequest(req.Name, keyspaceadmin.Quota{})
	}
	_, _, err := api.Create(ctx, req)
	return command.StoppedWaiting(ctx, err, "the keyspace is not ready yet", "flotilla status")
}

func (a *appAdd) print() {
	r := a.result
	if a.claimed {
		a.con.Printf("If a client had the name %s before, its certificates are now revoked.\n", r.User)
	}
	a.con.Printf("User %s may %s keyspace %s", r.User, may(r.Right), r.Keyspace)
	switch {
	case a.token:
		a.printToken()
	case a.etcd:
		a.con.Printf(" through etcd's API.\n")
		a.printEtcd()
	case a.hasFolder():
		a.con.Printf(`. Give the application the folder %[1]s, and try it:
  flotilla kv scan --client-dir %[1]s
  curl -sS --cacert %[1]s/ca.pem --cert %[1]s/cert.pem --key %[1]s/key.pem '%[2]s/v1/scan?keyspace=%[3]s'
`, a.dir.argument(r.User), a.dir.clientSettings("").Gateways[0], r.Keyspace)
	default:
		a.con.Printf(". Try it:\n  flotilla kv scan --keyspace %s --scheduler %s\n", r.Keyspace, command.ShellQuote(a.Scheduler))
	}
}
