package data

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/kv/client"
)

func kvCount(con *command.Console, f *kvFlags) *cobra.Command {
	c := &cobra.Command{
		Use:   "count [FROM [TO]]",
		Short: "Count the keys in a range",
		Long: `Count the keys from FROM up to, but not including, TO, or the keys that have a prefix.

The stores read the whole range, so the default timeout is one hour. Transactional keys are
counted in one snapshot. Raw keys are counted one region after another.`,
		Args: cobra.MaximumNArgs(2),
	}
	prefix := keyflags.Prefix(c.Flags())
	c.RunE = func(_ *cobra.Command, args []string) error {
		from, to, err := keyflags.ParseRange(*prefix, args...)
		if err != nil {
			return err
		}
		f.WaitLong(c, readAllTimeout)
		return f.withPrefix(con, *prefix, func(ctx context.Context, c *client.Client) error {
			f.noteTransactionalKeys(ctx, con, c, from, to)
			n, err := f.count(ctx, c, from, to)
			if err != nil {
				return err
			}
			return f.printer(con).PrintCount(n)
		})
	}
	return c
}

func (f *kvFlags) count(ctx context.Context, c *client.Client, from, to []byte) (n uint64, err error) {
	if !f.transactional() {
		sum, err := c.Checksum(ctx, from, to)
		return sum.Pairs, err
	}
	for {
		err = f.view(ctx, c, func(tx *client.Tx) error {
			n, err = script.Count(ctx, &script.InTransaction{Attempt: &transaction.Attempt{Tx: tx}}, from, to)
			return err
		})
		// A conflict means that an overdue key of the snapshot has been deleted, so the next count
		// gets further.
		if !errors.Is(err, client.ErrConflict) {
			return n, err
		}
	}
}
