package data

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/internal/otherhalf"
	"github.com/flotillakv/flotilla/kv/client"
)

func kvGet(con *command.Console, f *kvFlags) *cobra.Command {
	var withTTL, raw *bool
	c := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the value of a key",
		Args:  cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			keys, err := f.parseKeys(args[0])
			if err != nil {
				return err
			}
			return f.withKeys(func(ctx context.Context, c *client.Client) error {
				row, err := f.get(ctx, c, keys[0], *withTTL)
				if err != nil {
					return err
				}

				out := f.printer(con)
				out.TTL = *withTTL
				if f.InShell() && !*raw {
					return out.PrintGet(row)
				}
				if row.Value == nil {
					err := command.NotFound("key " + command.AsTyped(args[0]))
					if otherhalf.Exists(f.keyspace) && !f.transactional() {
						return command.Advise(err, "--txn, if a transaction has written the key")
					}
					return err
				}
				if *raw && !f.JSON() {
					_, err = con.Verbatim.Write(row.Value)
					return err
				}
				return out.PrintValue(row)
			})
		},
	}
	withTTL = keyflags.ShowTTL(c.Flags())
	raw = c.Flags().Bool("raw", false, "print only the bytes of the value, without a newline")
	return c
}

func (f *kvFlags) get(ctx context.Context, c *client.Client, key []byte, withTTL bool) (row script.Row, err error) {
	if f.transactional() {
		err = f.view(ctx, c, func(tx *client.Tx) (err error) {
			row, err = script.Get(ctx, tx, key)
			return err
		})
		return row, err
	}

	value, found, err := c.Get(ctx, key)
	row.Key, row.Value = key, value
	if !found || !withTTL {
		return row, err
	}

	ttl, found, err := c.GetKeyTTL(ctx, key)
	if !found { // it has just expired, and must not appear to live for ever
		row.Value = nil
	}
	row.TTL = int64(ttl / time.Second)
	return row, err
}
