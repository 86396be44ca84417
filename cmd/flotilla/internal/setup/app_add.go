package setup

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyspaces"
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

	dir    cluster // the zero value for a cluster without TLS, whose applications need no folder
	result appJSON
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
of that name are revoked.

The command needs the administrator's folder, because it signs a certificate with the authority's
key. In a cluster without TLS, such as flotilla dev, it needs and writes no folder.

With --keyspace it creates no keyspace, and gives the user an existing one. A user who has that
keyspace already gets a further folder, and no further permission.

With --etcd, the keyspace is for etcd's clients. It gets a port, which all gateways open without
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
	c.Flags().BoolVar(&a.etcd, "etcd", false, "add an application that uses etcd's API")
	c.Flags().BoolVar(&a.token, "token", false, "also create a token, which needs no client certificate")
	c.Flags().Uint16Var(&a.port, "etcd-port", 0, "`port` of etcd's API, instead of the next one from 8380")
	return c
}

func (a *appAdd) run(name string) error {
	if err := a.parse(name); err != nil {
		return err
	}

	if a.token && !a.usesTLS() {
		return notMet("tokens need a cluster with TLS: omit --token, since this cluster asks no client for a credential")
	}

	// The folder comes first, because it is the only step that can be undone at once.
	if a.usesTLS() {
		if err := a.writeFolder(name); err != nil {
			return err
		}
	}
	if err := a.withAPI(a.register); err != nil {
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
	if a.dir.has(name) && a.token {
		return notMet("%s exists, and is not overwritten: choose another name, or give that application a token with "+
			"flotilla access token add %s --keyspace %s", a.dir.path(name), name, a.result.Keyspace)
	}
	if a.dir.has(name) {
		return notMet("%s exists, and is not overwritten: choose another name", a.dir.path(name))
	}

	a.result.ClientDir = filepath.Join(a.dir.abs, name)
	return a.dir.addClient(name, a.result.Keyspace)
}

// register changes the cluster. The checks come first, so that a mistake revokes nothing. The grant
// comes last, so that earlier certificates never have it.
func (a *appAdd) register(ctx context.Context, api *admin.Client) error {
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
	if err := a.preparePort(ctx, api); err != nil {
		return err
	}
	if err := a.claimName(ctx, accessadmin.New(api), list); err != nil {
		return err
	}

	if err := a.createKeyspace(ctx, keyspaceadmin.New(api)); err != nil {
		return err
	}
	if initialize {
		if err := keyspaces.InitializeEtcd(ctx, &a.Cluster, a.result.Keyspace, a.con.Notef); err != nil {
			return err
		}
	}
	if err := a.openPort(ctx, api); err != nil {
		return err
	}
	if err := a.grant(ctx, accessadmin.New(api)); err != nil {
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
// mistake. It sets a.etcd for an existing keyspace of etcd's API.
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

// claimName makes sure that no earlier certificate of the name gains a permission.
func (a *appAdd) claimName(ctx context.Context, api *accessadmin.Client, list *keyspaceadmin.List) error {
	access, _, err := api.Show(ctx)
	if err != nil {
		return err
	}

	user := a.result.User
	var held string // the user's permission on this keyspace
	var hasOthers bool
	for _, g := range access.Grants {
		switch {
		case g.User != user || isDropped(findKeyspace(list, g.Keyspace)):
		case g.Keyspace == a.result.Keyspace:
			held = g.Right
		case g.Right != accessadmin.Hold: // that alone reads no key
			hasOthers = true
		}
	}

	if held == accessadmin.Read && !a.readOnly {
		a.result.Right = held
		a.con.Notef("user %s stays read-only; flotilla access grant changes that", user)
	}

	isAdministrator := func(c accessadmin.Certificate) bool { return c.User == user && c.Administrator && !c.Revoked }
	switch {
	case !a.hasFolder():
		return nil
	case isRevoked(access, user):
	case held != "":
		return nil
	case slices.ContainsFunc(access.Certificates, isAdministrator):
		return notMet("an administrator has the name %s, and would be revoked: choose another", user)
	case hasOthers: // a revocation would stop an application that may be running
		return notMet("user %s exists, and has other keys: choose another name, give it a further keyspace with "+
			"flotilla access grant, or revoke its certificates with flotilla app remove", user)
	}
	return a.revokeEarlier(ctx, api)
}

func (a *appAdd) revokeEarlier(ctx context.Context, api *accessadmin.Client) error {
	certificate, err := a.dir.authority().Certificate(a.result.User)
	if err != nil {
		return err
	}

	access, _, err := api.AdmitOnly(ctx, certificate)
	if err == nil && len(access.Older) > 0 {
		a.con.Notef("if the name %s was used before, these processes of an earlier release admit its old certificates: %s",
			a.result.User, strings.Join(access.Older, ", "))
	}
	return err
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

func (a *appAdd) grant(ctx context.Context, api *accessadmin.Client) error {
	grant := a.result.Grant
	access, _, err := api.Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{grant}})
	if err != nil {
		return err
	}

	if slices.ContainsFunc(access.Grants, func(g accessadmin.Grant) bool { return g.User == grant.User && g != grant }) {
		a.con.Notef("user %s also has earlier permissions, which flotilla access show lists", grant.User)
	}
	if !a.usesTLS() {
		a.con.Notef("the cluster has no TLS, so the application needs no folder, and every client can read and write all keys")
	} else if !access.Enabled {
		a.con.Notef("permissions are off, so every user can read and write all keys until you run flotilla access enable")
	}
	a.noteUnconfirmed(access, "grant")
	return nil
}

func (a *appAdd) print() {
	r := a.result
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
