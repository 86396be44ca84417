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

// verification holds the flags that verify and check share.
type verification struct {
	job
	options backup.VerifyOptions
	files   []string
}

func (v *verification) addFlags(c *cobra.Command) {
	v.add(c, "files")
	c.Flags().StringVar(&v.options.ID, "id", "", "check only this backup; latest is the newest")
	addIdentityFlag(c, &v.files)
}

// verify returns the results that it has, also after an error.
func (v *verification) verify(ctx context.Context, con *command.Console, f *command.Format, url string) (_ []verifiedJSON, err error) {
	if v.options.Identities, err = readKeys("--identity", v.files); err != nil {
		return nil, err
	}
	var results []backup.Verified
	err = v.run(con, f, func(shared backup.Options) (err error) {
		v.options.Options = shared
		results, err = backup.Verify(ctx, url, v.options)
		return err
	})

	all, covered := make([]verifiedJSON, len(results)), coverage{}
	for i, r := range results {
		all[i] = verifiedJSON{jsonOf(r.Info), r.Decoded, []string{}, r.Layers, covered.add(r.Info, r.Restorable)}
		for _, fault := range r.Faults {
			all[i].Faults = append(all[i].Faults, fault.Error())
		}
	}
	return all, err
}

func verify(con *command.Console) *cobra.Command {
	var f command.Format
	var v verification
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
	v.addFlags(c)
	c.RunE = func(_ *cobra.Command, args []string) error {
		var all []verifiedJSON
		err := command.Interruptible(func(ctx context.Context) (err error) {
			all, err = v.verify(ctx, con, &f, args[0])
			return err
		})
		if len(all) == 0 {
			return err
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
		case r.Decoded && r.Layers > 0:
			con.Printf("%s is intact: %s at its start\n", withLayers(r.ID, r.Layers), contents(r.Info))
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
