package data

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/otherhalf"
)

func kvGet(con *command.Console, f *kvFlags) *cobra.Command {
	var withTTL, raw, latest *bool
	c := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the value of a key",
		Args:  cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if *latest && f.at.Given() {
				return command.Usage(errors.New("--latest reads the present, and --at the past: give only one"))
			}

			keys, err := f.parseKeys(args[0])
			if err != nil {
				return err
			}
			return f.withKeys(func(ctx context.Context, c *client.Client) error {
				row, err := f.get(ctx, c, keys[0], *withTTL, *latest)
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
	latest = c.Flags().Bool("latest", false,
		"save a round trip by taking no timestamp; linearizable for this key only")
	return c
}

func (f *kvFlags) get(
	ctx context.Context, c *client.Client, key []byte, withTTL, latest bool,
) (row script.Row, err error) {
	if f.transactional() && latest {
		row, err = script.GetLatest(ctx, c, key)
		return row, adviseBlocked(err)
	}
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
