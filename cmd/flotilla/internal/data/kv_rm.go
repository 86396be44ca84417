package data

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/kv/client"
)

func kvRemove(con *command.Console, f *kvFlags) *cobra.Command {
	c := &cobra.Command{
		Use:        "rm KEY... | rm --prefix PREFIX | rm --from KEY --to KEY | rm --all",
		Aliases:    []string{"del"},
		SuggestFor: []string{"delete", "remove"},
		Short:      "Remove keys or a range of keys",
		Long: `Remove keys or a range of keys. Removing a range requires --yes.

Transactional keys are removed in one transaction. A range may then hold at most
` + transaction.Limits("keys") + `.
Keys that other transactions add in the meantime are not removed.

With --batches, the range may have any size. It is removed in ascending order, in many small
transactions, so readers can see it partly removed. There is then no timeout unless you set one,
which limits the whole command. After an interruption, the same command removes the rest.
--print-commit prints the timestamp of the last batch. A range of raw keys needs no batches.`,
	}
	r := keyflags.NewRemoval(c.Flags())
	c.Flags().BoolVar(&r.Batches, "batches", false, "remove a range of any size, in several transactions")
	f.addPrintCommit(c)
	c.Args = func(_ *cobra.Command, args []string) error { return r.Check(args) }
	c.RunE = func(_ *cobra.Command, args []string) error {
		if err := f.checkWrite(); err != nil {
			return err
		}
		from, to, err := r.Range()
		if err != nil {
			return err
		}
		keys, err := f.parseKeys(args...)
		if err != nil {
			return err
		}
		if r.Batches {
			f.WaitLong(c, command.NoTimeLimit)
		}
		return f.withPrefix(con, *r.Prefix, func(ctx context.Context, c *client.Client) error {
			switch {
			case f.txn && r.Batches:
				return removeInBatches(ctx, con, c, f, from, to)
			case f.txn && r.Ranged():
				return commitWrite(ctx, con, c, f, func(t *transaction.Attempt) error {
					return t.RemoveRange(ctx, from, to)
				})
			case f.txn:
				f.mode.WriteOnly = true
				return commitWrite(ctx, con, c, f, func(t *transaction.Attempt) error { return t.Remove(keys...) })
			case r.Ranged():
				f.noteTransactionalKeys(ctx, con, c, from, to)
				return c.DeleteRange(ctx, from, to)
			}
			return c.BatchDelete(ctx, keys)
		})
	}
	return c
}

// A batch is far smaller than the largest transaction, so that it holds its locks briefly, and is
// cheap to repeat after a conflict.
const (
	removalBatchKeys  = 4096
	removalBatchBytes = 1 << 20
)

// removeInBatches removes the keys in [from, to) in ascending order, with one transaction for each
// batch. Unlike a range deletion, that keeps their history for watches and chains of backups.
func removeInBatches(ctx context.Context, con *command.Console, c *client.Client, f *kvFlags, from, to []byte) error {
	progress := con.StartProgress(&f.Format)
	defer progress.Stop()

	// Keys that are inserted into a batch's range remain. As conflicts, they could starve the batch.
	f.mode.SnapshotIsolation = true

	var removed, size uint64
	for {
		var keys [][]byte
		var next []byte
		at, err := f.runner(c).Run(ctx, func(t *transaction.Attempt) (err error) {
			keys, next, err = transaction.FirstKeys(ctx, t.Tx, from, to, removalBatchKeys, removalBatchBytes)
			if err != nil {
				return err
			}
			return t.Remove(keys...)
		})
		if err != nil && removed == 0 {
			return err
		} else if err != nil {
			progress.Notef("stopped after removing %s; the same command removes the rest", command.Count(int(removed), "key"))
			return fmt.Errorf("the next batch: %w", err)
		}

		if next == nil {
			progress.EndStep(func() { err = printCommit(con, f, at) })
			return err
		}

		for _, key := range keys {
			removed++
			size += uint64(len(key))
		}
		progress.Set("removing", removed, size, 0)
		from = next
	}
}
