package access

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

func (g *commands) enable() *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "enable",
		Short: "Turn permissions on",
		Long: `Turn permissions on, so that a user may use only the keys on which it has a grant.

The command first shows which recent users of the schedulers and gateways would be locked out, and
asks. It fails unless every store and every scheduler runs with TLS, cert-admin-cn, cert-peer-cn
and cert-scheduler-cn. It exits with 4 if one of them has not confirmed the change.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			a, _, err := g.send((*accessadmin.Client).Show)
			if err != nil {
				return err
			}
			if !yes && !a.Enabled && len(a.Unsecured) == 0 { // the scheduler refuses unsecured processes
				if g.noteLockedOut(a); !g.Confirm(g.con, "Turn rights on?") {
					return command.NotMet("nothing was changed")
				}
			}
			return g.restrict((*accessadmin.Client).Enable, g.printState)
		},
	}
	return command.AddYes(c, &yes)
}

func (g *commands) noteLockedOut(a *accessadmin.Access) {
	g.note("these users have connected recently and have no grant on keys, so they will be locked out", a.LockedOut)
	g.note("these keyspaces have no grant, so only administrators will be able to use them", a.Ungranted)
	if !slices.ContainsFunc(a.Grants, func(grant accessadmin.Grant) bool { return grant.Outside }) {
		g.con.Notef("only administrators will be able to use the keys outside all keyspaces")
	}
}

func (g *commands) disable() *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "disable",
		Short: "Turn permissions off",
		Long: `Turn permissions off, so that every user may read and write all keys.

The grants are kept, and revoked certificates stay revoked. Tokens stop working until permissions
are on again.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			const warning = "every user with a certificate will be able to read and write all keys, and no token will work"
			if err := g.WarnAndConfirm(g.con, yes, warning, "Turn permissions off?"); err != nil {
				return err
			}
			return g.run((*accessadmin.Client).Disable, func(a *accessadmin.Access) {
				g.printState(a)
				if a.TokensEnabled {
					g.con.Notef("the gateways reject all tokens until you run flotilla access enable")
				}
			})
		},
	}
	return command.AddYes(c, &yes)
}
