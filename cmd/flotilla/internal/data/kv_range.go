package data

import (
	"context"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
)

// keyFinder looks for raw keys, or for transactional ones at the time that the command reads.
func (f *kvFlags) keyFinder(c *client.Client, transactional bool) command.KeyFinder {
	return func(ctx context.Context, prefix []byte) (found bool, err error) {
		first := client.Scan{From: prefix, To: base.PrefixEnd(prefix), Limit: 1, KeyOnly: true}
		switch {
		case !transactional:
			return command.AnyKey(c.RangeTTL(ctx, first))
		case !f.at.Given():
			return command.AnyKey(c.Internal().Peek(ctx, first))
		}

		err = f.view(ctx, c, func(tx *client.Tx) (err error) {
			found, err = command.AnyKey(tx.Range(ctx, first))
			return err
		})
		return found, err
	}
}

// withPrefix is like withKeys, and first checks the argument of --prefix.
func (f *kvFlags) withPrefix(con *command.Console, prefix string, do func(context.Context, *client.Client) error) error {
	return f.withKeys(func(ctx context.Context, c *client.Client) error {
		if err := command.Prefix(prefix).Check(ctx, con, f.keyFinder(c, f.transactional())); err != nil {
			return err
		}
		return do(ctx, c)
	})
}
