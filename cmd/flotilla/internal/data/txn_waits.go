package data

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// waitsPatience keeps a store that does not respond from delaying the list of locks.
	waitsPatience = 2 * time.Second

	// namedWaiters is the number of a lock's waiters that the table names.
	namedWaiters = 3
)

// awaitedLock is a lock with the transactions that wait for it.
type awaitedLock struct {
	Key     string       `json:"key"`
	Holder  uint64       `json:"holder_ts,string"`
	Store   uint64       `json:"store,string"`
	Waiters []lockWaiter `json:"waiters"` // the oldest transaction first, as the store serves them
}

type lockWaiter struct {
	Start  uint64  `json:"start_ts,string"`
	Waited float64 `json:"waited_seconds"` // in its present request
}

// listWaits is txn locks --waits. It prints what it has learned, even if a store has not responded.
func listWaits(ctx context.Context, con *command.Console, c *client.Client, f *kvFlags, q lockQuery) error {
	now, err := c.Now(ctx)
	if err != nil {
		return err
	}
	locks, failed := awaitedLocks(ctx, c, q, now)
	if len(locks) == 0 && failed == nil && !f.JSON() {
		con.Printf("no transaction waits for a lock\n")
	}
	return cmp.Or(printAwaited(con, f, locks, q.limit), failed)
}

// appendWaits adds the waiters to the table of the transactions that hold locks.
func appendWaits(ctx context.Context, con *command.Console, c *client.Client, f *kvFlags, q lockQuery, now client.Timestamp) error {
	locks, err := awaitedLocks(ctx, c, q, now)
	if err != nil {
		con.Notef("some waiters may be missing: %v", err)
	}
	if len(locks) > 0 {
		con.Printf("\nWho waits for whom:\n")
	}
	return printAwaited(con, f, locks, q.limit)
}

// awaitedLocks returns the selected locks that have waiters, the oldest holder first.
func awaitedLocks(ctx context.Context, c *client.Client, q lockQuery, now client.Timestamp) ([]awaitedLock, error) {
	ctx, cancel := context.WithTimeout(ctx, waitsPatience)
	defer cancel()
	waits, err := c.LockWaits(ctx)
	waits = slices.DeleteFunc(waits, func(w client.LockWait) bool {
		return bytes.Compare(w.Key, q.from) < 0 || len(q.to) > 0 && bytes.Compare(w.Key, q.to) >= 0 ||
			q.olderThan > 0 && now.Time().Sub(w.Holder.Time()) < q.olderThan
	})
	slices.SortFunc(waits, func(a, b client.LockWait) int {
		return cmp.Or(cmp.Compare(a.Holder, b.Holder), bytes.Compare(a.Key, b.Key), cmp.Compare(a.Waiter, b.Waiter))
	})
	var locks []awaitedLock
	for i, w := range waits {
		if i == 0 || w.Holder != waits[i-1].Holder || !bytes.Equal(w.Key, waits[i-1].Key) {
			locks = append(locks, awaitedLock{Key: command.Printable(w.Key), Holder: uint64(w.Holder), Store: w.Store})
		}
		last := &locks[len(locks)-1]
		last.Waiters = append(last.Waiters, lockWaiter{Start: uint64(w.Waiter), Waited: w.Waited.Seconds()})
	}
	return locks, err
}

func printAwaited(con *command.Console, f *kvFlags, locks []awaitedLock, limit int) error {
	if omitted := len(locks) - limit; limit > 0 && omitted > 0 {
		locks = locks[:limit]
		defer con.Notef("transactions wait for %s more; --limit 0 lists all", command.Count(omitted, "lock"))
	}
	if f.JSON() {
		for _, l := range locks {
			if err := con.PrintJSON(l); err != nil {
				return err
			}
		}
		return nil
	}
	if len(locks) > 0 {
		t := command.NewTable(con.Out, "key", "holder", "store", "waiting", "next in line")
		for _, l := range locks {
			t.AppendRow(table.Row{command.Abridged(l.Key), fmt.Sprint(l.Holder), l.Store, len(l.Waiters), l.nextInLine()})
		}
		t.Render()
	}
	return nil
}

func (l *awaitedLock) nextInLine() string {
	var names []string
	for _, w := range l.Waiters[:min(len(l.Waiters), namedWaiters)] {
		names = append(names, fmt.Sprint(w.Start))
	}
	if len(l.Waiters) > namedWaiters {
		names = append(names, "...")
	}
	return strings.Join(names, ", ")
}
