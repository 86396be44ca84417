package data

import (
	"context"
	"errors"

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
meantime are not removed.`,
	}
	r := &removalFlags{prefix: prefixFlag(c), given: c.Flags().Changed}
	c.Flags().StringVar(&r.from, "from", "", "first key of the range")
	c.Flags().StringVar(&r.to, "to", "", "end of the range (exclusive)")
	c.Flags().BoolVar(&r.all, "all", false, "remove all keys, or all keys from --from or up to --to")
	c.Flags().BoolVar(&r.yes, "yes", false, "confirm the removal of a range")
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
		askedForTxn := f.txn
		return f.withPrefix(con, *r.prefix, func(ctx context.Context, c *client.Client) error {
			switch {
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
	var keys [][]byte
	size := 0
	for p, err := range t.Tx.Range(ctx, client.Scan{From: from, To: to, KeyOnly: true}) {
		if err != nil {
			return err
		}
		if size += len(p.Key); len(keys) == transaction.MaxKeys || size > transaction.MaxBytes {
			tooMany := command.NotMet("nothing was removed: one transaction removes at most " + transaction.Limits("keys"))
			return command.Advise(tooMany, "remove the range in parts, the first with --to "+command.ShellWord(p.Key))
		}
		keys = append(keys, p.Key)
	}
	return t.Remove(keys...)
}
