package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// lockQuery holds the arguments of txn locks.
type lockQuery struct {
	from, to  []byte
	olderThan time.Duration
	limit     int
	resolve   bool
	waits     bool
}

func txnLocks(con *command.Console, f *kvFlags) *cobra.Command {
	q := lockQuery{}
	c := &cobra.Command{
		Use:   "locks [FROM [TO]]",
		Short: "List the transactions that hold locks",
		Long: `List the transactions that hold locks on the keys from FROM up to TO, oldest first, and explain
what will release their locks. A second table shows the pessimistic transactions that wait for
these locks. --waits prints only that table, and is the way to get it as JSON.

The command changes nothing unless you give --resolve. That flag lifts the default limit, and
resolves the locks of the listed transactions that are no longer alive, as any reader would. Live
transactions are not affected.

If a transaction cannot be resolved, the command names it, continues with the others, and exits
with code 4. Use flotilla txn end to force such a transaction to end. After a timeout, run the
command again to resolve the remaining locks.`,
		Example: "  flotilla txn locks --older-than 1m\n  flotilla txn locks --older-than 1m --resolve\n  flotilla txn locks --waits",
		Args:    cobra.MaximumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			bounds, err := command.ParseAll(args)
			if err := cmp.Or(err, checkLimit(q.limit)); err != nil {
				return err
			}
			if q.olderThan < 0 {
				return command.Usage(fmt.Errorf("--older-than %v is negative", q.olderThan))
			}
			if q.waits && q.resolve {
				return command.Usage(errors.New("--waits only lists; leave it out to use --resolve"))
			}
			if q.resolve && !c.Flags().Changed("limit") {
				q.limit = 0 // on a terminal too, or the command would do only a part of its work
			}
			q.limit = con.Limit(c, q.limit)

			bounds = append(bounds, nil, nil)
			q.from, q.to = bounds[0], bounds[1]
			return f.AllowingEtcd().WithClients(f.Timeout, client.Options{}, func(ctx context.Context, s *scheduler.Client, c *client.Client) error {
				if q.waits {
					return listWaits(ctx, con, c, f, q)
				}
				f.noteHiddenKeyspaces(ctx, con, s, "the list")
				return listLocks(ctx, con, c, f, q)
			})
		},
	}
	c.Flags().DurationVar(&q.olderThan, "older-than", 0, "list only transactions that started at least this long ago")
	c.Flags().IntVar(&q.limit, "limit", 100, "maximum number of transactions to list"+command.LimitHelp)
	c.Flags().BoolVar(&q.resolve, "resolve", false, "resolve the locks of the listed transactions that are no longer alive")
	c.Flags().BoolVar(&q.waits, "waits", false, "list only the locks for which transactions wait, with their waiters")
	return c
}

func listLocks(ctx context.Context, con *command.Console, c *client.Client, f *kvFlags, q lockQuery) error {
	now, err := c.Now(ctx)
	if err != nil {
		return err
	}
	locks := c.Locks(ctx, q.from, q.to, min(now, client.TimestampOf(now.Time().Add(-q.olderThan))))
	groups, omitted, err := oldestGroups(locks, q.limit)
	if err != nil {
		return err
	}
	holders := make([]lockHolder, len(groups))
	for i, g := range groups {
		if holders[i], err = f.holderOf(ctx, c, g.lock, now); err != nil {
			return err
		}
		holders[i].Locks = g.count
	}
	ended, failed := 0, error(nil)
	if q.resolve {
		ended, failed = resolveLocks(ctx, c, locks, holders)
	}
	if err := printHolders(con, f, holders, q); err != nil {
		return err
	}
	if omitted > 0 {
		con.Notef("newer transactions hold %s more; --limit 0 lists all", command.Count(omitted, "lock"))
	}
	switch {
	case failed != nil:
		return failed
	case q.resolve:
		return reportResolved(con, ended, holders)
	case f.JSON() || len(holders) == 0:
		return nil
	}
	return appendWaits(ctx, con, c, f, q, now)
}

// lockGroup summarizes the locks of one transaction.
type lockGroup struct {
	lock  client.Lock // the one that expires last
	count int
}

// oldestGroups groups locks by transaction, and returns the oldest groups and the number of other
// locks. It holds at most twice the limit of groups. A limit of 0 means no limit.
func oldestGroups(locks iter.Seq2[client.Lock, error], limit int) (oldest []lockGroup, omitted int, err error) {
	groups, newest := map[client.Timestamp]lockGroup{}, client.Timestamp(math.MaxUint64)
	trim := func() []client.Timestamp {
		starts := slices.Sorted(maps.Keys(groups))
		if limit == 0 || len(starts) <= limit {
			return starts
		}
		for _, start := range starts[limit:] {
			omitted += groups[start].count
			delete(groups, start)
		}
		newest = starts[limit-1]
		return starts[:limit]
	}
	for l, err := range locks {
		if err != nil {
			return nil, 0, err
		}
		if l.Start > newest {
			omitted++
			continue
		}
		g := groups[l.Start]
		if g.count++; l.Expires.After(g.lock.Expires) {
			g.lock = l
		}
		if groups[l.Start] = g; limit > 0 && len(groups)/2 >= limit {
			trim()
		}
	}
	for _, start := range trim() {
		oldest = append(oldest, groups[start])
	}
	return oldest, omitted, nil
}

func printHolders(con *command.Console, f *kvFlags, holders []lockHolder, q lockQuery) error {
	switch {
	case f.JSON():
		for _, h := range holders {
			if err := con.PrintJSON(h); err != nil {
				return err
			}
		}
		return nil
	case len(holders) == 0 && q.olderThan > 0:
		con.Printf("no locks older than %v\n", q.olderThan)
		return nil
	case len(holders) == 0:
		con.Printf("no locks\n")
		return nil
	}
	t, seen := command.NewTable(con.Out, "transaction", "started", "age", "locks", "primary key", "state"), map[string]bool{}
	for _, h := range holders {
		t.AppendRow(table.Row{fmt.Sprint(h.Start), h.Started, h.age(), h.Locks, command.Abridged(h.Primary) + h.primaryRemark(), h.describe()})
		seen[h.State] = true
	}
	t.Render()
	con.Printf("\nWhat ends the locks:\n")
	for _, state := range slices.Sorted(maps.Keys(seen)) {
		con.Printf("  %s: %s\n", state, lockEnds[state])
	}
	if delete(seen, txnAlive); len(seen) > 0 && !q.resolve {
		con.Printf("--resolve ends the locks of the transactions that are no longer alive.\n")
	}
	return nil
}
