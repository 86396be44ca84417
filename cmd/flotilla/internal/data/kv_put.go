package data

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/kv/client"
)

func kvPut(con *command.Console, f *kvFlags) *cobra.Command {
	c := &cobra.Command{
		Use:     "put KEY VALUE | put KEY --value-file FILE",
		Aliases: []string{"set"},
		Short:   "Set the value of a key",
	}
	ttl, file := keyflags.TTL(c.Flags()), valueFileFlag(c, "VALUE")
	f.addPrintCommit(c)
	c.Args = func(_ *cobra.Command, args []string) error { return file.checkArgs(args, 2, "KEY and VALUE") }
	c.RunE = func(_ *cobra.Command, args []string) error {
		if err := f.checkWrite(); err != nil {
			return err
		}
		pair, err := f.parseWrite(con, args, file)
		if err != nil {
			return err
		}
		return f.withKeys(func(ctx context.Context, c *client.Client) error {
			if f.txn {
				f.mode.WriteOnly = true
				return commitWrite(ctx, con, c, f, func(t *transaction.Attempt) error {
					return t.Put(pair[0], pair[1], *ttl)
				})
			}
			return c.PutTTL(ctx, pair[0], pair[1], *ttl)
		})
	}
	return c
}
