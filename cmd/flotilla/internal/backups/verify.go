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
		Long: `Read every file of the backups at URL, and name those that are damaged or missing.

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
		all := make([]verifiedJSON, len(results))
		for i, r := range results {
			all[i] = verifiedJSON{jsonOf(r.Info), r.Decoded, []string{}}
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
			con.Printf("backup %s is intact: %s\n", r.ID, contents(r.Info))
		default:
			con.Printf("backup %s is intact: all checksums match; its rows were not decrypted\n", r.ID)
		}
	}
}
