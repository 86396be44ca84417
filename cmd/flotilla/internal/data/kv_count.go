package data

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// countJSON is the output of kv count.
type countJSON struct {
	Count uint64 `json:"count"`
}

func kvCount(con *command.Console, f *kvFlags) *cobra.Command {
	c := &cobra.Command{
		Use:   "count [FROM [TO]]",
		Short: "Print the number of keys from FROM up to TO, or with a prefix",
		Long: `Print the number of keys from FROM up to TO, or with a prefix.

The stores read the whole range, so without --timeout the command waits for up to an hour. The keys
of transactions are counted as of one time, and raw keys one region after another.`,
		Args: cobra.MaximumNArgs(2),
	}
	prefix := prefixFlag(c)
	c.RunE = func(_ *cobra.Command, args []string) error {
		from, to, err := parseRange(*prefix, args...)
		if err != nil {
			return err
		}
		f.WaitLong(c, readAllTimeout)
		return f.withKeys(func(ctx context.Context, c *client.Client) error {
			n, err := f.count(ctx, c, from, to)
			switch {
			case err != nil:
				return err
			case f.JSON():
				return con.PrintJSON(countJSON{n})
			}
			con.Printf("%d\n", n)
			return nil
		})
	}
	return c
}

func (f *kvFlags) count(ctx context.Context, c *client.Client, from, to []byte) (n uint64, err error) {
	if !f.transactional() {
		sum, err := c.Checksum(ctx, from, to)
		return sum.Pairs, err
	}
	err = f.view(ctx, c, func(tx *client.Tx) error {
		for _, err := range tx.Range(ctx, client.Scan{From: from, To: to, KeyOnly: true}) {
			if err != nil {
				return err
			}
			n++
		}
		return nil
	})
	return n, err
}
