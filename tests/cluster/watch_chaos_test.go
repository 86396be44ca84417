//go:build unix

package cluster

import (
	"bytes"
	"context"
	"flag"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

var watching = flag.Duration("watch", 0, "how long faults come in TestWatchUnderChaos, which has at least two rounds")

// watchedAccounts are few enough to be scanned at every mark.
const watchedAccounts = 200

// TestWatchUnderChaos runs a bank under the faults and orders of TestChaos, while versions live for
// one second. Two watches keep copies, which must equal a scan at each mark. The command backup follow
// runs too, and is killed in every second round. Its chain is restored to twenty random moments, on
// both engines in turn, and each result must equal a read at that timestamp.
func TestWatchUnderChaos(t *testing.T) {
	if *watching == 0 {
		t.Skip("needs -watch; make campaign NAME=chaos sets it")
	}
	t.Parallel()
	s := newBankStage(t, "1s")
	transfers, stopTellers := openBank(t, s, watchedAccounts)
	pd, err := scheduler.New(within(t, 30*time.Second), s.Endpoints(), scheduler.Options{})
	check(t, err)
	t.Cleanup(pd.Close)
	cluster := bulk.Cluster{Scheduler: pd, KV: dial(t, s.Cluster, client.Options{}), Transactional: true}
	clerk := startTask(t, "the clerk", func(ctx context.Context) error { return issueCards(ctx, cluster.KV) })
	orders := orderBank(t, s, watchedAccounts)

	chain, moments := startChain(t, s), newMoments()
	copies := []*txnCopy{
		{name: "copy-of-keys", cluster: cluster, moments: moments},
		{name: "copy-of-transactions", cluster: cluster, transactions: true},
	}
	catchUp := func() {
		now := present(t, cluster.KV)
		for _, c := range copies {
			c.await(t, "the mark of "+c.name, &c.mark, now)
		}
	}
	for _, c := range copies {
		c.start(t)
	}
	catchUp()

	storm := &storm{stage: s, seen: map[string]int{}}
	given := [][]maker{{chain.kill, storm.kill}, nil}
	for round, end := 0, time.Now().Add(*watching); round < len(given) || time.Now().Before(end); round++ {
		names, err := storm.round(given[round%2]...)
		check(t, err)
		check(t, s.ready(t))
		healed := time.Now()
		catchUp()
		t.Logf("%s: %d transfers so far; the copies are current after %v", strings.Join(names, ", "), transfers.Load(), time.Since(healed).Round(time.Millisecond))
		if round%2 == 0 {
			chain.restart(t)
		}
	}
	orders.End()
	copies[0].await(t, "the number of moments", &moments.offered, restoredMoments)
	collected := s.awaitCollectedRows(t)
	stopTellers()
	clerk.stop()
	for _, c := range copies {
		c.stop()
		t.Logf("%s: %d changes, and equal to a scan at %d marks", c.name, c.changes, c.marks.Load())
	}
	chain.finish(t, copies[0].mark.Load())
	t.Logf("%d rows collected, faults %v, orders %v", collected, storm.seen, orders.Ended)
	check(t, s.Kill())
	chain.restore(t, moments.chosen)
}

// issueCards creates and deletes keys between the accounts, which the tellers only overwrite. Some
// values are too long to be stored in their commit records.
func issueCards(ctx context.Context, kv *client.Client) error {
	random := rand.New(rand.NewPCG(*seed, 5000))
	card := func() []byte { return append(bankKey(random.IntN(watchedAccounts)), "/card"...) }
	for ctx.Err() == nil {
		_ = kv.Update(ctx, func(tx *client.Tx) error { // any outcome is right
			if err := tx.Delete(card()); err != nil {
				return err
			}
			return tx.Put(card(), bytes.Repeat([]byte("c"), 1+random.IntN(500)))
		})
	}
	return nil
}
