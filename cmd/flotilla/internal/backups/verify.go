package backups

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// verifiedJSON is an element of the output of verify.
type verifiedJSON struct {
	infoJSON
	Decoded bool     `json:"decoded"`
	Faults  []string `json:"faults"`
	Layers  int      `json:"layers,omitempty"`
	Gaps    []gap    `json:"gaps,omitempty"`
}

func verify(con *command.Console) *cobra.Command {
	var (
		f     command.Format
		j     job
		o     backup.VerifyOptions
		files []string
	)
	c := &cobra.Command{
		Use:   "verify URL",
		Short: "Check that backups are intact",
		Long: `Read every file of the backups at URL, and name those that are damaged, missing or unreadable. In a
chain, each layer must also continue the one before it. Times that no layer has recorded, such as
those between two chains, are shown as gaps, and do not fail the check.

The command compares the files' checksums, and decodes all rows. For the rows of an encrypted backup
it needs --identity.`,
		Args: cobra.ExactArgs(1),
	}
	f.Add(c)
	j.add(c, "files")
	c.Flags().StringVar(&o.ID, "id", "", "check only this backup; latest is the newest")
	addIdentityFlag(c, &files)
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		if o.Identities, err = readKeys("--identity", files); err != nil {
			return err
		}
		var results []backup.Verified
		err = command.Interruptible(func(ctx context.Context) error {
			return j.run(con, &f, func(shared backup.Options) (err error) {
				o.Options = shared
				results, err = backup.Verify(ctx, args[0], o)
				return err
			})
		})
		if len(results) == 0 {
			return err
		}
		all, covered := make([]verifiedJSON, len(results)), coverage{}
		for i, r := range results {
			all[i] = verifiedJSON{jsonOf(r.Info), r.Decoded, []string{}, r.Layers, covered.add(r.Info, r.Restorable)}
			for _, fault := range r.Faults {
				all[i].Faults = append(all[i].Faults, fault.Error())
			}
		}
		return cmp.Or(err, con.PrintResult(&f, all, func() { printVerified(con, all) }))
	}
	return c
}

func printVerified(con *command.Console, results []verifiedJSON) {
	for _, r := range results {
		switch {
		case len(r.Faults) > 0:
			con.Printf("backup %s has failed the check:\n", r.ID)
			for _, fault := range r.Faults {
				con.Printf("  %s\n", fault)
			}
		case r.Decoded:
			con.Printf("%s is intact: %s\n", withLayers(r.ID, r.Layers), contents(r.Info))
		default:
			con.Printf("%s is intact: all checksums match; its rows were not decrypted\n", withLayers(r.ID, r.Layers))
		}
		for _, g := range r.Gaps {
			con.Printf("  gap: the times between %s and %s cannot be restored\n", command.WallTime(g.After), command.WallTime(g.Before))
		}
	}
}
