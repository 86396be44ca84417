package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/kv/client"
)

func (a *app) kvGet(f *kvFlags) *cobra.Command {
	withTTL, raw := false, false
	c := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the value of a key",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.checkTTL(c); err != nil {
				return err
			}
			keys, err := parseKeys(args[0])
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
					return &notFound{"key " + asTyped(args[0])}
				}
				p := pairJSON{Key: printable(key)}
				if withTTL {
					ttl, _, err := c.GetKeyTTL(ctx, key)
					if err != nil {
						return err
					}
					p.TTL = ttl.Seconds()
				}
				return a.printValue(f, p, value, raw)
			})
		},
	}
	c.Flags().BoolVar(&withTTL, "ttl", false, "also print how many seconds the key has left")
	c.Flags().BoolVar(&raw, "raw", false, "print the bytes of the value and nothing else, not even a newline")
	return c
}

func (f *kvFlags) get(ctx context.Context, c *client.Client, key []byte) (value []byte, found bool, err error) {
	if !f.transactional() {
		return c.Get(ctx, key)
	}
	err = f.at.view(ctx, c, func(tx *client.Tx) (err error) {
		value, found, err = tx.Get(ctx, key)
		return err
	})
	return value, found, err
}

func (a *app) printValue(f *kvFlags, p pairJSON, value []byte, raw bool) (err error) {
	text := printable(value)
	p.Value = &text
	switch {
	case f.json():
		return a.printJSON(p)
	case raw:
		_, err = a.verbatim.Write(value)
	case p.TTL > 0:
		_, err = fmt.Fprintf(a.out, "%s\t%v s\n", text, p.TTL)
	default:
		_, err = fmt.Fprintln(a.out, text)
	}
	return err
}
