package access

import (
	"cmp"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// gatewayLag is how long a gateway takes to follow a change. It reads the catalog every second, and
// does not confirm it.
const gatewayLag = 1500 * time.Millisecond

func (g *commands) token() *cobra.Command {
	c := &cobra.Command{
		Use:   "token",
		Short: "Manage the tokens of programs that have no certificate",
		Long: `Manage tokens. A token is a secret with which a program calls the gateways over TLS, without a
client certificate: as a bearer token, or as the password of etcd clients. It has the permissions
of its user. See docs/run/tokens.md.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(g.enableTokens(), g.disableTokens(), g.addToken(), g.listTokens(), g.rotateToken(), g.revokeToken())
	return c
}

func (g *commands) enableTokens() *cobra.Command {
	return &cobra.Command{
		Use:   "enable",
		Short: "Let the gateways accept tokens",
		Long: `Let the gateways accept tokens. They need no restart.

A client without a certificate can then connect to a gateway. Without a token it reaches only the
probes and the login of the etcd API. Stores and schedulers still demand certificates.

Permissions must be on.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return g.run((*accessadmin.Client).EnableTokens, func(a *accessadmin.Access) {
				time.Sleep(gatewayLag) // so that the next command of a script can connect
				g.printTokenState(a)
			})
		},
	}
}

func (g *commands) disableTokens() *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "disable",
		Short: "Make the gateways demand certificates again",
		Long: `Make the gateways demand a certificate of every client, and end the streams of tokens.

The tokens are kept, and work again after flotilla access token enable. The command exits with 4 if
a store or a scheduler has not confirmed the change.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if err := g.WarnAndConfirm(g.con, yes, "every program that uses a token will be locked out", "Turn tokens off?"); err != nil {
				return err
			}
			return g.restrict((*accessadmin.Client).DisableTokens, g.printTokenState)
		},
	}
	return command.AddYes(c, &yes)
}

func (g *commands) printTokenState(a *accessadmin.Access) {
	switch {
	case !a.TokensEnabled:
		g.con.Printf("tokens are off: the gateways demand certificates\n")
	case !a.Enabled:
		g.con.Printf("tokens are suspended, because permissions are off\n")
	default:
		g.con.Printf("tokens are on\n")
	}
}

func (g *commands) listTokens() *cobra.Command {
	return &cobra.Command{
		Use:   "list [USER]",
		Short: "List the tokens, without their secrets",
		Args:  cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			a, _, err := g.send((*accessadmin.Client).Show)
			if err != nil {
				return err
			}
			if len(args) == 1 {
				a.Tokens = slices.DeleteFunc(a.Tokens, func(t accessadmin.Token) bool { return t.User != args[0] })
			}

			result := map[string]any{"enabled": a.CheckTokens() == nil, "tokens": a.Tokens}
			return g.con.PrintResult(&g.Format, result, func() {
				g.printTokenState(a)
				g.printTokens(a)
			})
		},
	}
}

func (g *commands) printTokens(a *accessadmin.Access) {
	var rows []table.Row
	for _, t := range a.Tokens {
		rows = append(rows, table.Row{
			command.AsTyped(t.User), t.Serial, cmp.Or(t.Keyspace, "-"), t.State, timeOrDash(t.Created), timeOrDash(t.Expires), timeOrDash(t.LastSeen),
		})
	}
	g.printTable(rows, "user", "token", "keyspace", "state", "created", "expires", "last seen")
}

func timeOrDash(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Local().Format(time.RFC3339)
}
