package data

import (
	"bytes"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/kv/client"
)

// swapJSON is the outcome of a compare-and-swap.
type swapJSON struct {
	Swapped  bool    `json:"swapped"`
	Previous *string `json:"previous"` // null when the key held nothing
	*commitJSON
}

func kvSwap(con *command.Console, f *kvFlags) *cobra.Command {
	c := &cobra.Command{
		Use:   "cas KEY OLD NEW | cas --absent KEY NEW",
		Short: "Compare and swap the value of a key",
		Long: `Set a key to NEW if its current value is OLD. With --absent, set it only if it does not
exist.

If the condition does not hold, nothing is written and the exit code is 4. The new value expires
only if you give --ttl.`,
	}
	f.addPrintCommit(c)
	absent := keyflags.Absent(c.Flags())
	ttl, file := keyflags.TTL(c.Flags()), valueFileFlag(c, "NEW")
	c.Args = func(_ *cobra.Command, args []string) error {
		if *absent {
			return file.checkArgs(args, 2, "KEY and NEW with --absent")
		}
		return file.checkArgs(args, 3, "KEY, OLD and NEW")
	}
	c.RunE = func(_ *cobra.Command, args []string) error {
		if err := f.checkWrite(); err != nil {
			return err
		}
		parsed, err := f.parseWrite(con, args, file)
		if err != nil {
			return err
		}
		var old []byte
		if !*absent {
			old = parsed[1]
		}
		return f.withKeys(func(ctx context.Context, c *client.Client) error {
			swap, at, err := f.swap(ctx, c, parsed[0], old, parsed[len(parsed)-1], *ttl)
			if err != nil {
				return err
			}
			return printSwap(con, f, args[0], swap, at)
		})
	}
	return c
}

// swap sets a key of either kind if it holds old, or is absent if old is nil.
func (f *kvFlags) swap(
	ctx context.Context, c *client.Client, key, old, value []byte, ttl time.Duration,
) (swap client.Swap, at client.Timestamp, err error) {
	if !f.txn {
		swap, err = c.CompareAndSwap(ctx, key, old, value, ttl)
		return swap, 0, err
	}

	at, err = f.runner(c).Run(ctx, func(t *transaction.Attempt) error {
		held, found, err := t.Tx.Get(ctx, key)
		swap = client.Swap{Swapped: found == (old != nil) && bytes.Equal(held, old), Previous: held}
		if err != nil || !swap.Swapped {
			return err
		}
		return t.Put(key, value, ttl)
	})
	return swap, at, err
}

func printSwap(con *command.Console, f *kvFlags, key string, swap client.Swap, at client.Timestamp) error {
	holds := "nothing"
	line := swapJSON{Swapped: swap.Swapped}
	if swap.Previous != nil {
		text := command.Printable(swap.Previous)
		line.Previous, holds = &text, con.Readable(text)
	}
	if swap.Swapped {
		line.commitJSON = f.commitFields(at)
	}

	if f.JSON() {
		if err := con.PrintJSON(line); err != nil {
			return err
		}
	}
	if !swap.Swapped {
		return command.NotMet("key " + command.AsTyped(key) + " holds " + holds)
	}
	if f.JSON() {
		return nil
	}
	return printCommit(con, f, at)
}
