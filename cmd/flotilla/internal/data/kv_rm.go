package data

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/kv/client"
)

// removalFlags select the range of kv rm.
type removalFlags struct {
	from, to string
	prefix   *string
	all, yes bool
	batches  bool
	given    func(flag string) bool
}

func (r *removalFlags) ranged() bool {
	return r.all || r.given("from") || r.given("to") || r.given("prefix")
}

// check rejects a range that may be a slip. A script's unset variable expands to "", which would
// remove everything.
func (r *removalFlags) check(keys []string) error {
	empty := func(arg string) bool {
		_, rest := command.Notation(arg)
		return rest == ""
	}
	switch prefixed := r.given("prefix"); {
	case !r.ranged() && len(keys) == 0:
		return errors.New("give at least one key, --prefix, or --from and --to")
	case !r.ranged() && r.batches:
		return errors.New("--batches is only for a range: give --prefix, --from and --to, or --all")
	case !r.ranged():
		return nil
	case len(keys) > 0:
		return errors.New("give keys or a range, not both")
	case prefixed && r.all:
		return errors.New("give --prefix or --all, not both")
	case prefixed && empty(*r.prefix):
		return errors.New("--prefix is empty; --all removes all keys")
	case prefixed && (r.given("from") && empty(r.from) || r.given("to") && empty(r.to)):
		return errors.New("--from or --to is empty; omit it to remove up to that end of the prefix")
	case !prefixed && !r.all && (r.from == "" || r.to == ""): // "hex:" names an end of the key space
		return errors.New("--from and --to must both be given and not be empty; --all removes up to the ends of the key space")
	case !r.yes:
		return errors.New("removing a range needs --yes")
	}
	return nil
}

func kvRemove(con *command.Console, f *kvFlags) *cobra.Command {
	c := &cobra.Command{
		Use:        "rm KEY... | rm --prefix PREFIX | rm --from KEY --to KEY | rm --all",
		Aliases:    []string{"del"},
		SuggestFor: []string{"delete", "remove"},
		Short:      "Remove keys or a range of keys",
		Long: `Remove keys or a range of keys. Removing a range requires --yes.

On a transactional cluster, all keys are removed in one transaction. A range then also requires
--txn, and may hold at most ` + transaction.Limits("keys") + `. Keys that other transactions add in the
meantime are not removed.

With --batches, the range may have any size. It is removed in ascending order, in many small
transactions, so readers can see it partly removed. There is then no timeout unless you set one,
which limits the whole command. After an interruption, the same command removes the rest.
--print-commit prints the timestamp of the last batch. A range of raw keys needs no batches.`,
	}
	r := &removalFlags{prefix: prefixFlag(c), given: c.Flags().Changed}
	c.Flags().StringVar(&r.from, "from", "", "first key of the range")
	c.Flags().StringVar(&r.to, "to", "", "end of the range (exclusive)")
	c.Flags().BoolVar(&r.all, "all", false, "remove all keys, or all keys from --from or up to --to")
	c.Flags().BoolVar(&r.yes, "yes", false, "confirm the removal of a range")
	c.Flags().BoolVar(&r.batches, "batches", false, "remove a range of any size, in several transactions")
	f.addPrintCommit(c)
	c.Args = func(_ *cobra.Command, args []string) error { return r.check(args) }
	c.RunE = func(_ *cobra.Command, args []string) error {
		if err := f.checkWrite(c); err != nil {
			return err
		}
		from, to, err := parseRange(*r.prefix, r.from, r.to)
		if err != nil {
			return err
		}
		keys, err := f.parseKeys(args...)
		if err != nil {
			return err
		}
		if r.batches {
			f.WaitLong(c, command.NoTimeLimit)
		}
		askedForTxn := f.txn
		return f.withPrefix(con, *r.prefix, func(ctx context.Context, c *client.Client) error {
			switch {
			case f.txn && r.batches:
				return removeInBatches(ctx, con, c, f, from, to)
			case f.txn && r.ranged() && !askedForTxn:
				return command.Advise(command.NotMet("this cluster is transactional, and removes a range only on request, as one transaction"), "add --txn")
			case f.txn && r.ranged():
				return commitWrite(ctx, con, c, f, func(t *transaction.Attempt) error { return removeRange(ctx, t, from, to) })
			case f.txn:
				return commitWrite(ctx, con, c, f, func(t *transaction.Attempt) error { return t.Remove(keys...) })
			case r.ranged():
				f.noteTransactionalKeys(ctx, con, c, from, to)
				return c.DeleteRange(ctx, from, to)
			}
			return c.BatchDelete(ctx, keys)
		})
	}
	return c
}

// removeRange removes the keys in [from, to) that the transaction sees.
func removeRange(ctx context.Context, t *transaction.Attempt, from, to []byte) error {
	keys, next, err := firstKeys(ctx, t.Tx, from, to, transaction.MaxKeys, transaction.MaxBytes)
	if err != nil {
		return err
	}
	if next != nil {
		tooMany := command.NotMet("nothing was removed: one transaction removes at most " + transaction.Limits("keys"))
		return command.Advise(tooMany, "--batches to use several transactions, or remove the range in parts, the first with --to "+command.ShellWord(next))
	}
	return t.Remove(keys...)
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

	var removed, size uint64
	for {
		var keys [][]byte
		var next []byte
		at, err := f.runner(c).Run(ctx, func(t *transaction.Attempt) (err error) {
			if keys, next, err = firstKeys(ctx, t.Tx, from, to, removalBatchKeys, removalBatchBytes); err != nil {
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

// firstKeys returns the first keys in [from, to) that fit the limits, and the key after them, or nil.
func firstKeys(ctx context.Context, tx *client.Tx, from, to []byte, maxKeys, maxBytes int) (keys [][]byte, next []byte, _ error) {
	size := 0
	for p, err := range tx.Range(ctx, client.Scan{From: from, To: to, KeyOnly: true, Limit: maxKeys + 1}) {
		if err != nil {
			return nil, nil, err
		}
		size += len(p.Key)
		if len(keys) == maxKeys || size > maxBytes {
			return keys, p.Key, nil
		}
		keys = append(keys, p.Key)
	}
	return keys, nil, nil
}
