package data

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/otherhalf"
	"github.com/flotillakv/flotilla/kv/client"
)

func kvGet(con *command.Console, f *kvFlags) *cobra.Command {
	withTTL, raw := false, false
	c := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the value of a key",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.checkTTL(c); err != nil {
				return err
			}
			keys, err := f.parseKeys(args[0])
			if err != nil {
				return err
			}
			key := keys[0]
			return f.withKeys(func(ctx context.Context, c *client.Client) error {
				if withTTL && f.txn {
					return errNoExpiry
				}
				value, found, err := f.get(ctx, c, key)
				if err != nil {
					return err
				}
				if !found {
					err := command.NotFound("key " + command.AsTyped(args[0]))
					if otherhalf.Exists(f.keyspace) && !f.transactional() {
						return command.Advise(err, "--txn, if a transaction has written the key")
					}
					return err
				}
				p := command.Pair{Key: command.Printable(key)}
				if withTTL {
					ttl, _, err := c.GetKeyTTL(ctx, key)
					if err != nil {
						return err
					}
					p.TTL = ttl.Seconds()
				}
				return printValue(con, f, p, value, raw)
			})
		},
	}
	c.Flags().BoolVar(&withTTL, "ttl", false, "also print the remaining time to live, in seconds")
	c.Flags().BoolVar(&raw, "raw", false, "print only the bytes of the value, without a newline")
	return c
}

func (f *kvFlags) get(ctx context.Context, c *client.Client, key []byte) (value []byte, found bool, err error) {
	if !f.transactional() {
		return c.Get(ctx, key)
	}
	err = f.view(ctx, c, func(tx *client.Tx) (err error) {
		value, found, err = tx.Get(ctx, key)
		return err
	})
	return value, found, err
}

func printValue(con *command.Console, f *kvFlags, p command.Pair, value []byte, raw bool) (err error) {
	text := command.Printable(value)
	p.Value = &text
	switch {
	case f.JSON():
		return con.PrintJSON(p)
	case raw:
		_, err = con.Verbatim.Write(value)
	case p.TTL > 0:
		_, err = fmt.Fprintf(con.Out, "%s\t%v s\n", text, p.TTL)
	default:
		_, err = fmt.Fprintln(con.Out, text)
	}
	return err
}
