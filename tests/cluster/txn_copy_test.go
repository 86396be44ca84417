//go:build unix

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// marksPerWatch is the number of marks after which a copy ends its watch, and resumes with another.
const marksPerWatch = 10

// txnCopy is a copy of all transactional keys that a watch keeps. It is compared with a scan at
// every mark. It holds the safe point at its last mark, so collection follows right behind it.
type txnCopy struct {
	name         string
	cluster      bulk.Cluster
	transactions bool     // the option of the watch
	moments      *moments // if not nil, it is offered the time between each two marks

	task
	mark, marks atomic.Uint64
	changes     int

	keys     contents
	position client.Position
	pending  []client.Event // the changes after position
	held     time.Time      // the time of the mark that is held
}

func (c *txnCopy) start(t *testing.T) {
	first, err := c.cluster.Hold(within(t, 30*time.Second), c.name, 0, time.Hour)
	check(t, err)
	first.Leave()
	c.keys = contents{}
	c.task = startTask(t, c.name, func(ctx context.Context) (err error) {
		for err == nil {
			err = c.watch(ctx)
		}
		return err
	})
}

func (c *txnCopy) watch(ctx context.Context) error {
	c.pending = nil // the new watch repeats them
	latest := map[string]client.Timestamp{}
	for e, err := range c.cluster.KV.Watch(ctx, client.Watch{After: c.position, Contents: c.position.Time == 0, Transactions: c.transactions}) {
		switch {
		case err != nil:
			return err
		case e.Kind == client.EventResolved:
			if err := c.advance(ctx, e.Position); err != nil {
				return fmt.Errorf("at the mark %d, after %d: %w", e.Position.Time, c.position.Time, err)
			}
			if c.marks.Add(1)%marksPerWatch == 0 {
				return nil
			}
		case e.Kind == client.EventReset && c.position.Time != 0:
			return fmt.Errorf("no range was deleted, but [%q, %q) is reset", e.From, e.To)
		case e.Kind == client.EventReset, e.Contents:
			c.keys.apply(e)
		case e.Kind == client.EventCommit:
			c.pending = append(c.pending, e)
		case e.Commit <= max(c.position.Time, latest[string(e.Key)]):
			return fmt.Errorf("%s changes at %d, after its change at %d and the mark %d", e.Key, e.Commit, latest[string(e.Key)], c.position.Time)
		default:
			latest[string(e.Key)], c.pending = e.Commit, append(c.pending, e)
		}
	}
	return errors.New("the watch has ended without an error")
}

// advance applies the changes up to a mark, and compares the result with a scan.
func (c *txnCopy) advance(ctx context.Context, mark client.Position) error {
	if mark.Time < c.position.Time {
		return errors.New("the mark goes back")
	}
	var commits []client.Timestamp
	for _, e := range c.pending {
		if e.Kind == client.EventCommit && c.keys.money() != watchedAccounts*bankBalance {
			return fmt.Errorf("the bank has %d after the transaction %d", c.keys.money(), e.Start)
		}
		if e.Kind != client.EventCommit && e.Commit <= mark.Time {
			c.keys.apply(e)
			commits = append(commits, e.Commit)
		}
	}
	c.changes += len(commits)
	c.pending = slices.DeleteFunc(c.pending, func(e client.Event) bool { return e.Commit <= mark.Time })
	if c.transactions && (len(c.pending) > 0 || !slices.IsSorted(commits)) {
		return errors.New("the transactions and marks are not in the order of their times")
	}
	scanned, err := scanPrefix(ctx, c.cluster, mark.Time, "")
	if err == nil {
		err = c.keys.compare(scanned)
	}
	if err == nil && c.moments != nil && len(commits) > 0 {
		err = c.moments.offer(ctx, c.cluster, c.position.Time, mark.Time, commits)
	}
	if err != nil {
		return err
	}
	c.position = mark
	c.mark.Store(uint64(mark.Time))
	if mark.Time.Time().Sub(c.held) > storePoll {
		c.held = mark.Time.Time()
		_, _ = c.cluster.Scheduler.UpdateServiceSafePoint(ctx, c.name, uint64(mark.Time), time.Hour) // or the earlier hold stays
	}
	return nil
}

// money returns the sum of the balances.
func (c contents) money() (sum int) {
	for _, value := range c {
		if balance, err := balanceOf([]byte(value)); err == nil { // a card has none
			sum += balance
		}
	}
	return sum
}
