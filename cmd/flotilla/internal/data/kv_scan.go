package data

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/kv/client"
)

// A scan of more than longScan keys, and a count, have readAllTimeout as their default time-out.
const (
	longScan       = 10_000
	readAllTimeout = time.Hour
)

func kvScan(con *command.Console, f *kvFlags) *cobra.Command {
	s := client.Scan{Limit: 100}
	if f.InShell() {
		s.Limit = 0 // as without flags
	}

	c := &cobra.Command{
		Use:        "scan [FROM [TO]]",
		Aliases:    []string{"ls"},
		SuggestFor: []string{"list"},
		Short:      "Print the keys and values in a range",
		Long: `Print the keys from FROM up to, but not including, TO, or the keys that have a prefix. Each key
is followed by its value. Without --limit, a terminal shows the first 100 keys, and a pipe or a
file gets all of them.

With -o json, a key that expires has its remaining TTL in the field ttl_seconds, and a
transactional one also has a deadline. Without a limit, or with one above 10000, the default
timeout is one hour.`,
		Args: cobra.MaximumNArgs(2),
	}
	prefix, withTTL := keyflags.Prefix(c.Flags()), keyflags.ShowTTL(c.Flags())
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		if s.From, s.To, err = keyflags.ParseRange(*prefix, args...); err != nil {
			return err
		}
		if err := checkLimit(s.Limit); err != nil {
			return err
		}
		s.Limit = con.Limit(c, s.Limit)

		// With the default limit, fetch one extra key to detect a truncated result.
		limited := s.Limit > 0 && !c.Flags().Changed("limit")
		if limited {
			s.Limit++
		}
		if s.Limit == 0 || s.Limit > longScan {
			f.WaitLong(c, readAllTimeout)
		}
		showTTL := *withTTL || f.JSON()
		show := func(ctx context.Context, pairs iter.Seq2[script.Row, error]) error {
			if limited {
				pairs = firstPairs(con, pairs, s.Limit-1)
			}
			return con.Buffered(func(con *command.Console) error {
				out := f.printer(con)
				out.KeysOnly, out.TTL = s.KeyOnly, showTTL
				return out.PrintAll(ctx, pairs)
			})
		}
		err = f.withPrefix(con, *prefix, func(ctx context.Context, c *client.Client) error {
			if !f.transactional() {
				f.noteTransactionalKeys(ctx, con, c, s.From, s.To)
				return show(ctx, script.RawRows(c.RangeTTL(ctx, s)))
			}
			return f.view(ctx, c, func(tx *client.Tx) error { return show(ctx, script.Rows(ctx, tx, s)) })
		})
		if !c.Flags().Changed("timeout") && errors.As(err, new(*client.Unavailable)) {
			// A region that does not answer ends a scan with the same exit code, whatever the limit.
			return command.Advise(command.OutOfTime(err.Error()), "flotilla status")
		}
		return err
	}
	keyflags.Scan(c.Flags(), &s)
	return c
}

// firstPairs ends pairs after n of them, and tells the user if there are more.
func firstPairs(con *command.Console, pairs iter.Seq2[script.Row, error], n int) iter.Seq2[script.Row, error] {
	return func(yield func(script.Row, error) bool) {
		seen := 0
		for p, err := range pairs {
			if seen++; seen > n && err == nil {
				con.Notef("there are more than these %d keys; --limit 0 prints all", n)
				return
			}
			if !yield(p, err) {
				return
			}
		}
	}
}
