package data

import (
	"bytes"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
)

func prefixFlag(c *cobra.Command) *string {
	return c.Flags().String("prefix", "", "select only keys with this prefix; the bounds of the range must also have it")
}

// parseRange returns the range [from, to) of the keys that have a prefix and lie within up to two
// bounds. An empty bound is no bound.
func parseRange(prefixArg string, boundArgs ...string) (from, to []byte, err error) {
	prefix, err := command.ParseBytes(prefixArg)
	if err != nil {
		return nil, nil, err
	}
	given, err := command.ParseAll(boundArgs)
	if err != nil {
		return nil, nil, err
	}
	bounds := [2][]byte{prefix, base.PrefixEnd(prefix)}
	for i, bound := range given {
		if len(bound) == 0 {
			continue
		}
		if !bytes.HasPrefix(bound, prefix) {
			return nil, nil, command.Usage(fmt.Errorf("the bound %s does not begin with the prefix %s: give the whole key", command.AsTyped(boundArgs[i]), command.AsTyped(prefixArg)))
		}
		bounds[i] = bound
	}
	return bounds[0], bounds[1], nil
}

// keyFinder looks for raw keys, or for transactional ones at the time that the command reads.
func (f *kvFlags) keyFinder(c *client.Client, transactional bool) command.KeyFinder {
	return func(ctx context.Context, prefix []byte) (found bool, err error) {
		first := client.Scan{From: prefix, To: base.PrefixEnd(prefix), Limit: 1, KeyOnly: true}
		switch {
		case !transactional:
			return command.AnyKey(c.RangeTTL(ctx, first))
		case !f.at.Given():
			return command.AnyKey(c.Peek(ctx, first))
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
