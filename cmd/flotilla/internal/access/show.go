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

func (g *commands) show() *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show the grants, tokens, and recent and revoked certificates",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return g.run((*accessadmin.Client).Show, func(a *accessadmin.Access) {
				g.printState(a)
				g.printTable(grantRows(a), "user", "right", "on")
				g.printTable(certificateRows(a), "user", "serial number", "last seen", "expires", "remark")
				g.printTokens(a)
				g.printTable(revokedUserRows(a), "revoked user", "since", "except")
			})
		},
	}
}

func (g *commands) printState(a *accessadmin.Access) {
	if a.Enabled {
		g.con.Printf("rights are on\n")
	} else {
		g.con.Printf("rights are off: every user may read and write all keys\n")
	}
}

func (g *commands) printTable(rows []table.Row, header ...any) {
	if len(rows) > 0 {
		g.con.Printf("\n")
		t := command.NewTable(g.con.Out, header...)
		t.AppendRows(rows)
		t.Render()
	}
}

func grantRows(a *accessadmin.Access) (rows []table.Row) {
	for _, grant := range a.Grants {
		rows = append(rows, table.Row{command.AsTyped(grant.User), grant.Right, object(grant)})
	}
	return rows
}

// object names what a grant is a right on.
func object(grant accessadmin.Grant) string {
	switch {
	case grant.Right == accessadmin.Hold:
		return "the GC safe point"
	case grant.Right == accessadmin.Backup:
		return "the cluster"
	case grant.Outside:
		return "the keys outside all keyspaces"
	}
	return "keyspace " + command.AsTyped(grant.Keyspace)
}

func certificateRows(a *accessadmin.Access) (rows []table.Row) {
	listed := make(map[string]bool)
	for _, c := range a.Certificates {
		remark := ""
		switch {
		case c.Revoked:
			remark = "revoked"
		case c.Administrator:
			remark = "administrator"
		case slices.Contains(a.LockedOut, c.User):
			remark = "no grant on keys"
		}

		expires := "-"
		if !c.Expires.IsZero() {
			expires = c.Expires.Format(time.DateOnly)
		}
		listed[c.Serial] = true
		rows = append(rows, table.Row{command.AsTyped(c.User), c.Serial, command.WallTime(c.LastSeen), expires, remark})
	}
	for _, serial := range a.Revoked {
		if !listed[serial] {
			rows = append(rows, table.Row{"-", serial, "-", "-", "revoked"})
		}
	}
	return rows
}

// revokedUserRows leaves out the precautions, of which every application has one.
func revokedUserRows(a *accessadmin.Access) (rows []table.Row) {
	for _, r := range a.RevokedUsers {
		if !r.Precaution {
			rows = append(rows, table.Row{command.AsTyped(r.User), command.WallTime(r.Until), cmp.Or(r.ExceptSerial, "-")})
		}
	}
	return rows
}
