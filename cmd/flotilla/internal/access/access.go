package access

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// commands holds what the commands under access share.
type commands struct {
	command.Flags
	con *command.Console
}

// Command returns the command access.
func Command(con *command.Console) *cobra.Command {
	g := &commands{con: con}
	c := &cobra.Command{
		Use:   "access",
		Short: "Manage permissions and tokens, and revoke certificates",
		Long: `Manage the permissions of users on keyspaces and their tokens, and revoke certificates.

A user is the name that flotilla cert add has given a client or an administrator, or else the
certificate's common name. These commands need an administrator. See
docs/run/security.md#give-a-program-access.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	g.Add(c)
	c.AddCommand(g.grant(), g.revoke(), g.show(), g.enable(), g.disable(), g.token())
	return c
}

type request func(*accessadmin.Client, context.Context) (*accessadmin.Access, json.RawMessage, error)

func (g *commands) send(do request) (a *accessadmin.Access, raw json.RawMessage, err error) {
	err = g.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
		a, raw, err = do(accessadmin.New(api), ctx)
		return err
	})
	return a, raw, err
}

// run sends a request, prints its result, and names the processes that do not enforce it.
func (g *commands) run(do request, text func(*accessadmin.Access)) error {
	a, raw, err := g.send(do)
	if err != nil {
		return err
	}
	err = g.con.PrintResult(&g.Format, raw, func() { text(a) })
	g.note("these processes have not confirmed the present rights, and may still apply earlier ones", a.Unconfirmed)
	if a.Enabled {
		g.note("these processes lack TLS or a list of names, and cannot enforce rights", a.Unsecured)
	}
	return err
}

// restrict is like run for a request that takes access away, which every process must confirm.
func (g *commands) restrict(do request, text func(*accessadmin.Access)) error {
	var unconfirmed []string
	err := g.run(func(c *accessadmin.Client, ctx context.Context) (*accessadmin.Access, json.RawMessage, error) {
		a, raw, err := do(c, ctx)
		if err == nil {
			unconfirmed = a.Unconfirmed
		}
		return a, raw, err
	}, text)
	if err != nil {
		return err
	}
	return command.CheckRevocation(unconfirmed)
}

// note prints a remark about some names, if there are any.
func (g *commands) note(remark string, names []string) {
	if len(names) == 0 {
		return
	}
	shown := make([]string, len(names))
	for i, name := range names {
		shown[i] = command.AsTyped(name)
	}
	g.con.Notef("%s: %s", remark, strings.Join(shown, ", "))
}
