package setup

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// appRekey is a run of flotilla app rekey.
type appRekey struct {
	appAdd // for the token, and the result
	yes    bool

	app       admin.App // the entry of the keyspace that the folder selects
	hadTokens bool
	role      clusterRole

	unconfirmed []string // the processes that may still admit the earlier credentials
}

func appRekeyCommand(con *command.Console) *cobra.Command {
	a := &appRekey{appAdd: appAdd{appCommand: appCommand{con: con}}}
	c := &cobra.Command{
		Use:   "rekey NAME",
		Short: "Replace the key and the tokens of an application",
		Long: `Give an application's folder a new key and certificate, and revoke all its earlier certificates and
its tokens, as after a theft. Its permissions, its keys and its port stay as they are.

The application is locked out until it has the new folder, or a new token from --token. The command
asks first. In a script it needs --yes. After an interruption, run it again. It exits with 4 if a
store or a scheduler has not confirmed the revocation.

In a pair of sites, run it at the site that serves. The new folder then works at both.

To renew a certificate without an interruption, use flotilla cert renew.`,
		Example: `  flotilla app rekey shop
  flotilla app rekey patroni --token --yes`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return a.run(args[0]) },
	}
	a.addChangeFlags(c)
	c.Flags().BoolVar(&a.token, "token", false, "also create a new token")
	c.Flags().BoolVar(&a.yes, "yes", false, "skip the confirmation")
	return c
}

func (a *appRekey) run(name string) (err error) {
	if err := checkAppName(name); err != nil {
		return err
	}
	if err := a.checkNotFollower(name); err != nil {
		return err
	}
	if a.dir, err = a.readCluster(); err != nil {
		return err
	}

	// Each call has its own time-out, so that the time for the user's answer does not count.
	a.result.User = name
	if err := a.WithAPI(a.plan); err != nil {
		return err
	}
	if !a.yes {
		a.con.Notef("application %s will be locked out until it has its new credentials", name)
		if err := a.RequireConsent(a.con, "Revoke its certificates and tokens?"); err != nil {
			return err
		}
	}

	if err := a.writeKey(); err != nil {
		return err
	}
	if err := a.WithAPI(a.revokeOthers); err != nil {
		return err
	}
	a.noteRole(a.role)
	return cmp.Or(a.con.PrintResult(&a.Format, a.result, a.print), command.CheckRevocation(a.unconfirmed))
}

// plan finds the application, and changes nothing.
func (a *appRekey) plan(ctx context.Context, api *admin.Client) error {
	name := a.result.User
	all, err := appsNamed(ctx, api, name)
	if err != nil {
		return err
	}
	chosen := onePerUser(all)
	if len(chosen) == 0 {
		return noSuchApp(name)
	}

	if a.role, err = readRole(ctx, api); err != nil {
		return err
	}
	if err := a.checkNoPairedStandby(); err != nil {
		return err
	}

	a.app = chosen[0]
	settings, _ := clientdir.Read(a.dir.path(name)) // writeKey replaces a missing file
	if i := slices.IndexFunc(all, func(app admin.App) bool { return app.Keyspace == settings.Keyspace }); i >= 0 {
		a.app = all[i]
	}
	a.etcd, a.result.Right, a.result.Keyspace = a.app.Etcd, a.app.Permission, a.app.Keyspace

	access, _, err := accessadmin.New(api).Show(ctx)
	if err != nil {
		return err
	}
	if isAdministrator(access, name) {
		return notMet("%s is an administrator: revoke it with flotilla access revoke --user, and run flotilla cert add", name)
	}
	a.hadTokens = slices.ContainsFunc(access.Tokens, func(t accessadmin.Token) bool { return t.User == name })

	if a.dir.has(name) {
		if _, err := a.dir.clientCertificate(name); err != nil {
			return err
		}
	}
	return a.checkTokens(ctx, accessadmin.New(api))
}

// writeKey writes the folder. One that selects the application's keyspace keeps its client.toml,
// which the user may have edited.
func (a *appRekey) writeKey() (err error) {
	name, keyspace := a.result.User, a.app.Keyspace
	a.result.ClientDir = filepath.Join(a.dir.abs, name)

	settings, _ := clientdir.Read(a.result.ClientDir)
	if a.dir.has(name) {
		err = a.dir.authority().Reissue(name, certificateLife)
	} else {
		err = a.dir.addClient(name, keyspace)
	}

	if err == nil && settings.Keyspace != keyspace {
		settings = a.dir.clientSettings(keyspace)
		if a.etcd && a.app.Port != 0 {
			settings = a.dir.etcdSettings(keyspace, a.app.Port)
		}
		err = a.dir.writeSettings(name, settings)
	}
	if a.etcd {
		a.result.EtcdEndpoints = settings.Gateways
	}
	return err
}

func (a *appRekey) revokeOthers(ctx context.Context, api *admin.Client) error {
	certificate, err := a.dir.authority().Certificate(a.result.User)
	if err != nil {
		return err
	}
	access, _, err := accessadmin.New(api).AdmitOnly(ctx, certificate)
	if err != nil {
		return fmt.Errorf("the folder has a new key, but the earlier credentials may still work; run the command again: %w", err)
	}
	a.unconfirmed = access.Unconfirmed
	a.noteUnconfirmed(access, "revocation")

	if a.hadTokens && !a.token {
		a.con.Notef("its tokens are revoked too; to get a new one, run flotilla access token add %s --keyspace %s",
			a.result.User, a.result.Keyspace)
	}
	return a.addToken(ctx, accessadmin.New(api))
}

func (a *appRekey) print() {
	r := a.result
	if a.role.serves() {
		a.con.Printf("All earlier certificates and tokens of application %s are revoked.\n", r.User)
		a.appAdd.print()
		return
	}

	// There is nothing to try yet, and the application also has credentials of the other cluster.
	a.con.Printf("This cluster has revoked its earlier certificates and tokens of application %s.\n", r.User)
	a.con.Printf("Give the application the folder %s.\n", a.dir.argument(r.User))
	if a.token {
		a.con.Printf("Its token cannot be shown again:\n  %s\n", r.Token)
	}
}
