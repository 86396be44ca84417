//go:build unix

package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
)

var backups = flag.Int("backups", 0, "of TestBackupUnderChaos")

const (
	bankAccounts = 2000
	bankBalance  = 1000 // of each account, at the start
)

func bankKey(i int) []byte { return fmt.Appendf(nil, "account/%04d", i) }

// bankValue is long enough for the rate limit to stretch a backup over several lives of a version.
func bankValue(balance int) []byte { return fmt.Appendf(nil, "%-200d", balance) }

func balanceOf(value []byte) (int, error) { return strconv.Atoi(strings.TrimSpace(string(value))) }

// TestBackupUnderChaos backs up a bank under the faults and orders of TestChaos, while versions live
// for one second in a keyspace with half of the accounts, and for three elsewhere.
// Each backup takes at least five seconds. Restored on one store of the other engine,
// it must have every account and the right total. So must the last one after a restore under the faults.
// Every other backup is compared with a second replica.
func TestBackupUnderChaos(t *testing.T) {
	if *backups == 0 {
		t.Skip("needs -backups; make campaign NAME=chaos and make campaign NAME=backup set it")
	}
	t.Parallel()
	s := newBankStage(t, "3s")
	s.addShortKeyspaces(t, shortKeyspace{"short", "account/0", "1s"})
	transfers, stopTellers := openBank(t, s, bankAccounts)
	orders := orderBank(t, s, bankAccounts)

	dir, options := t.TempDir(), backup.Options{Rate: 80 << 10, StateDir: t.TempDir()}
	address := backup.Cluster{Endpoints: s.Endpoints(), ConnectTimeout: time.Minute}
	storm := &storm{stage: s, seen: map[string]int{}}
	underFaults := func(what string, job func(context.Context) error) {
		ended := make(chan error, 1)
		go func() { ended <- job(within(t, 5*time.Minute)) }()
		for before := transfers.Load(); len(ended) == 0; {
			names, err := storm.round()
			check(t, err)
			check(t, s.ready(t))
			t.Logf("%s: %s; %d transfers since it began", what, strings.Join(names, ", "), transfers.Load()-before)
		}
		check(t, <-ended)
	}
	var ids []string
	for len(ids) < *backups {
		var info backup.Info
		underFaults(fmt.Sprint("backup ", len(ids)+1), func(ctx context.Context) (err error) {
			info, err = backup.Create(ctx, address, dir, backup.CreateOptions{Options: options, Compare: len(ids)%2 == 0})
			return err
		})
		ids = append(ids, info.ID)
	}
	underFaults("restore", func(ctx context.Context) error {
		_, err := backup.Restore(ctx, address, dir, backup.RestoreOptions{Options: options, ToPrefix: []byte("copy/")})
		return err
	})
	collected := s.awaitCollectedRows(t)
	audit(t, dial(t, s.Cluster, client.Options{}), "copy")
	stopTellers()
	orders.End()
	t.Logf("%d transfers, %d rows collected, faults %v, orders %v", transfers.Load(), collected, storm.seen, orders.Ended)
	check(t, s.Kill())
	auditBackups(t, dir, ids)
}

// newBankStage starts the cluster of TestChaos, with versions that live for a short time.
func newBankStage(t *testing.T, life string) *stage {
	o := chaosCluster()
	o.Dir, o.Env = t.TempDir(), []string{"FLOTILLA_GC_LIFE_TIME=" + life, "FLOTILLA_GC_RUN_INTERVAL=300ms", "FLOTILLA_GC_POLL_INTERVAL=" + storePoll.String()}
	return newStage(t, o, *seed)
}

// orderBank splits, merges and moves the regions of the accounts.
func orderBank(t *testing.T, s *stage, accounts int) *Orders {
	layout := Layout{Fewest: 8, Most: 20}
	for i := accounts / 200; i < accounts; i += accounts / 200 {
		layout.Borders = append(layout.Borders, mvcc.EncodeKey(bankKey(i)))
	}
	orders, err := layout.StartOrders(within(t, 30*time.Second), s.Cluster, *seed)
	check(t, err)
	t.Cleanup(orders.End)
	return orders
}

func (s *stage) awaitCollectedRows(t *testing.T) (collected int) {
	check(t, process.Poll(within(t, time.Minute), storePoll, func() error { // a store's counters begin at its last start
		if collected = s.sumOf(t, "flotilla_gc_deleted_rows_total{"); collected == 0 {
			return errors.New("no version was collected")
		}
		return nil
	}))
	return collected
}

// openBank creates the accounts, and starts tellers that use all commit protocols.
func openBank(t *testing.T, s *stage, accounts int) (transfers *atomic.Int64, stop func()) {
	check(t, dial(t, s.Cluster, client.Options{}).Update(within(t, time.Minute), func(tx *client.Tx) (err error) {
		for i := range accounts {
			err = errors.Join(err, tx.Put(bankKey(i), bankValue(bankBalance)))
		}
		return err
	}))
	ctx, cancel := context.WithCancel(context.Background())
	var tellers sync.WaitGroup
	transfers = new(atomic.Int64)
	for id := range 6 {
		kv, random := dial(t, s.Cluster, client.Options{Protocol: client.Protocol(id % 3)}), rand.New(rand.NewPCG(*seed, uint64(id)))
		tellers.Go(func() {
			for ctx.Err() == nil {
				from := random.IntN(accounts)
				if transfer(ctx, kv, from, (from+1+random.IntN(accounts-1))%accounts, 1+random.IntN(99)) == nil {
					transfers.Add(1)
				}
			}
		})
	}
	stop = func() { cancel(); tellers.Wait() }
	t.Cleanup(stop)
	return transfers, stop
}

func transfer(ctx context.Context, kv *client.Client, from, to, amount int) error {
	return kv.Update(ctx, func(tx *client.Tx) error {
		for account, change := range map[int]int{from: -amount, to: amount} {
			value, _, err := tx.Get(ctx, bankKey(account))
			if err != nil {
				return err
			}
			balance, err := balanceOf(value)
			if err := errors.Join(err, tx.Put(bankKey(account), bankValue(balance+change))); err != nil {
				return err
			}
		}
		return nil
	})
}

func startOneStore(t *testing.T, engine string) *process.Cluster {
	binary, err := process.Binary()
	check(t, err)
	c, err := process.StartCluster(within(t, time.Minute), process.ClusterOptions{Binary: binary, Dir: t.TempDir(), Stores: 1, Engine: engine})
	check(t, err)
	t.Cleanup(func() { _ = c.Kill() })
	return c
}

func auditBackups(t *testing.T, dir string, ids []string) {
	engine := "badger"
	if *kindOfEngine == engine {
		engine = "pebble"
	}
	other := startOneStore(t, engine)
	kv, changed := dial(t, other, client.Options{}), 0
	for _, id := range ids {
		_, err := backup.Restore(within(t, time.Minute), backup.Cluster{Endpoints: other.Endpoints()}, dir,
			backup.RestoreOptions{ID: id, ToPrefix: []byte(id + "/"), Options: backup.Options{StateDir: t.TempDir()}})
		check(t, err)
		changed += audit(t, kv, id)
	}
	if changed == 0 && len(ids) > 1 {
		t.Error("no backup shows a transfer")
	}
}

// audit checks the accounts that were restored below name, and returns how many show a transfer.
func audit(t *testing.T, kv *client.Client, name string) (changed int) {
	c, accounts, total := bulk.Cluster{KV: kv, Transactional: true}, 0, 0
	for row, err := range c.Rows(within(t, time.Minute), 0, []byte(name+"/"), []byte(name+"0")) {
		check(t, err)
		balance, err := balanceOf(row.Value)
		check(t, err)
		if accounts, total = accounts+1, total+balance; balance != bankBalance {
			changed++
		}
	}
	if accounts != bankAccounts || total != bankAccounts*bankBalance {
		t.Errorf("%s has %d accounts with a total of %d", name, accounts, total)
	}
	return changed
}
