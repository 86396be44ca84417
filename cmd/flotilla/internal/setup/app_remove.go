package setup

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// appRemove is a run of flotilla app remove.
type appRemove struct {
	appCommand
	drop, yes bool

	request admin.RemoveAppRequest
	result  removedJSON
}

// removedJSON is the result of flotilla app remove.
type removedJSON struct {
	*admin.RemovedApp
	Revoked     bool     `json:"revoked"`
	Unconfirmed []string `json:"unconfirmed,omitempty"` // processes that may not know of the revocation yet
	ClientDir   string   `json:"deleted_client_dir,omitempty"`
}

func appRemoveCommand(con *command.Console) *cobra.Command {
	a := &appRemove{appCommand: appCommand{con: con}}
	c := &cobra.Command{
		Use:   "remove NAME",
		Short: "Revoke an application, and close its port",
		Long: `Revoke all certificates and tokens of an application, take its permissions away, and delete its
folder beside the administrator's. The gateways close its etcd port, unless another
application uses it.

The data is kept. With --drop-keyspace it is deleted after 24 hours, as by flotilla keyspace drop.
The command then fails, and changes nothing, if another application uses the keyspace.

The command asks first. In a script it needs --yes. After an interruption, run it again. It exits
with 4 if a store or a scheduler has not confirmed the revocation.`,
		Example: `  flotilla app remove reports
  flotilla app remove kube --drop-keyspace --yes`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return a.run(args[0]) },
	}
	a.addChangeFlags(c)
	c.Flags().BoolVar(&a.drop, "drop-keyspace", false, "also drop the application's keyspace")
	c.Flags().BoolVar(&a.yes, "yes", false, "skip the confirmation")
	return c
}

func (a *appRemove) run(name string) error {
	if err := checkNotReserved(name); err != nil {
		return err
	}
	if err := a.checkNotFollower(name); err != nil {
		return err
	}

	// Each call has its own time-out, so that the time for the user's answer does not count.
	a.request.Name = name
	if err := a.WithAPI(a.plan); err != nil {
		return err
	}
	if err := a.confirm(); err != nil {
		return err
	}
	if err := a.WithAPI(a.remove); err != nil {
		return err
	}

	if folder := a.folderOf(name); folder != "" && a.result.Revoked {
		if err := clientdir.Remove(folder); err != nil {
			a.con.Notef("delete the folder yourself, whose certificate is revoked: %v", err)
		} else {
			a.result.ClientDir = folder
		}
	}
	return cmp.Or(a.con.PrintResult(&a.Format, a.result, a.print), command.CheckRevocation(a.result.Unconfirmed))
}

// plan completes the request, and lets the scheduler check it.
func (a *appRemove) plan(ctx context.Context, api *admin.Client) error {
	if err := a.checkNoStandby(ctx, api); err != nil {
		return err
	}

	name := a.request.Name
	all, err := appsNamed(ctx, api, name)
	if err != nil {
		return err
	}
	access, _, err := accessadmin.New(api).Show(ctx)
	if err != nil {
		return err
	}

	// The grant goes with a deleted keyspace, but the folder and its copies stay valid.
	granted := slices.ContainsFunc(access.Grants, func(g accessadmin.Grant) bool { return g.User == name })
	hasToken := slices.ContainsFunc(access.Tokens, func(t accessadmin.Token) bool { return t.User == name })
	if !granted && !hasToken && a.folderOf(name) == "" {
		return noSuchApp(name)
	}

	if a.drop {
		if len(all) == 0 {
			a.con.Notef("the application has no keyspace to drop")
		}
		for _, app := range all {
			a.request.Drop = append(a.request.Drop, app.Keyspace)
		}
	}

	check := a.request
	check.DryRun = true
	_, _, err = api.RemoveApp(ctx, check)
	return err
}

func (a *appRemove) confirm() error {
	if a.yes {
		return nil
	}

	a.con.Notef("application %s will lose its permissions and all its certificates", command.AsTyped(a.request.Name))
	for _, name := range a.request.Drop {
		a.con.Notef("keyspace %s will be disabled, and its data deleted after 24 hours", name)
	}
	return a.RequireConsent(a.con, "Remove the application?")
}

// remove revokes first. After an interruption the application is then still listed, and the same
// command completes its removal.
func (a *appRemove) remove(ctx context.Context, api *admin.Client) (err error) {
	if a.usesTLS() {
		access, _, err := accessadmin.New(api).RevokeUser(ctx, a.request.Name)
		if err != nil {
			return err
		}
		a.result.Revoked, a.result.Unconfirmed = true, access.Unconfirmed
		a.noteUnconfirmed(access, "revocation")
	}

	a.result.RemovedApp, _, err = api.RemoveApp(ctx, a.request)
	if err != nil && a.result.Revoked {
		a.con.Notef("the application's certificates are revoked, but its removal is not complete")
	}
	return err
}

func (a *appRemove) print() {
	r := a.result
	if r.Revoked {
		a.con.Printf("Application %s is removed, and all its certificates are revoked.\n", command.AsTyped(r.Name))
	} else {
		a.con.Printf("Application %s is removed.\n", command.AsTyped(r.Name))
	}

	if r.ClientDir != "" {
		a.con.Printf("Its folder %s is deleted.\n", r.ClientDir)
	}
	for _, p := range r.ClosedPorts {
		a.con.Printf("The gateways close port %d.\n", p.Port)
	}
	for _, name := range r.Kept {
		a.con.Printf("Keyspace %s keeps its data.\n", name)
	}
	for _, name := range r.Dropped {
		a.con.Printf("Keyspace %s is dropped. Until its data is deleted, flotilla keyspace enable undoes that.\n", name)
	}
}
