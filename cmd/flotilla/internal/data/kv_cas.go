package data

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// swapJSON is the outcome of a compare-and-swap.
type swapJSON struct {
	Swapped  bool    `json:"swapped"`
	Previous *string `json:"previous"` // null when the key held nothing
}

func kvSwap(con *command.Console, f *kvFlags) *cobra.Command {
	absent := false
	c := &cobra.Command{
		Use:   "cas KEY OLD NEW | cas --absent KEY NEW",
		Short: "Compare and swap the value of a raw key",
		Long: `Set a raw key to NEW if its current value is OLD. With --absent, set it only if it does not
exist.

If the condition does not hold, nothing is written and the exit code is 4. On a transactional
cluster, use flotilla txn run with expect and put.`,
	}
	c.Flags().BoolVar(&absent, "absent", false, "set the key only if it does not exist")
	ttl, file := ttlFlag(c), valueFileFlag(c, "NEW")
	c.Args = func(_ *cobra.Command, args []string) error {
		switch {
		case f.transactional():
			return errors.New("cas is only for raw keys: in a transaction, give flotilla txn run the lines \"expect KEY OLD\" and \"put KEY NEW\"")
		case absent:
			return file.checkArgs(args, 2, "KEY and NEW with --absent")
		}
		return file.checkArgs(args, 3, "KEY, OLD and NEW")
	}
	c.RunE = func(_ *cobra.Command, args []string) error {
		parsed, err := f.parseWrite(con, args, file)
		if err != nil {
			return err
		}
		var old []byte
		if !absent {
			old = parsed[1]
		}
		return f.WithClient(client.Options{}, func(ctx context.Context, c *client.Client) error {
			swap, err := c.CompareAndSwap(ctx, parsed[0], old, parsed[len(parsed)-1], time.Duration(*ttl))
			if err != nil {
				return err
			}
			return printSwap(con, f, args[0], swap)
		})
	}
	return c
}

func printSwap(con *command.Console, f *kvFlags, key string, swap client.Swap) error {
	holds := "nothing"
	line := swapJSON{Swapped: swap.Swapped}
	if swap.Previous != nil {
		text := command.Printable(swap.Previous)
		line.Previous, holds = &text, text
	}
	if f.JSON() {
		if err := con.PrintJSON(line); err != nil {
			return err
		}
	}
	if !swap.Swapped {
		return command.NotMet("key " + command.AsTyped(key) + " holds " + holds)
	}
	return nil
}
