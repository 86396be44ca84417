package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/kv/client"
)

func (a *app) kvRemove(f *kvFlags) *cobra.Command {
	var from, to string
	yes, all := false, false
	c := &cobra.Command{
		Use:   "rm KEY... | rm --from KEY --to KEY | rm --all",
		Short: "Remove keys, or a range of them",
	}
	c.Flags().StringVar(&from, "from", "", "first key of a range")
	c.Flags().StringVar(&to, "to", "", "end of the range (exclusive)")
	c.Flags().BoolVar(&all, "all", false, "let a missing --from or --to mean the start or the end of the key space")
	c.Flags().BoolVar(&yes, "yes", false, "confirm the removal of a range")
	ranged := func() bool { return all || c.Flags().Changed("from") || c.Flags().Changed("to") }
	c.Args = func(_ *cobra.Command, args []string) error {
		switch {
		case ranged() && len(args) > 0:
			return errors.New("give keys or a range, not both")
		case ranged() && !all && (from == "" || to == ""):
			// A script's unset variable expands to "", which would remove everything.
			return errors.New("--from and --to must both be given and not be empty; --all removes up to the ends of the key space")
		case ranged() && !yes:
			return errors.New("removing a range needs --yes")
		case !ranged() && len(args) == 0:
			return errors.New("give at least one key, or --from and --to")
		}
		return nil
	}
	c.RunE = func(_ *cobra.Command, args []string) error {
		bounds, err := parseAll([]string{from, to})
		if err != nil {
			return err
		}
		keys, err := parseKeys(args...)
		if err != nil {
			return err
		}
		return f.withClient(client.Options{}, func(ctx context.Context, c *client.Client) error {
			if ranged() {
				return c.DeleteRange(ctx, bounds[0], bounds[1])
			}
			return c.BatchDelete(ctx, keys)
		})
	}
	return c
}
