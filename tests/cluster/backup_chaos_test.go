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
// for one second. Each backup takes at least five seconds. Restored on one store of the other engine,
// it must have every account and the right total.
func TestBackupUnderChaos(t *testing.T) {
	if *backups == 0 {
		t.Skip("needs -backups; make chaos and make backup set it")
	}
	t.Parallel()
	o := chaosCluster()
	o.Dir, o.Env = t.TempDir(), []string{"FLOTILLA_GC_LIFE_TIME=1s", "FLOTILLA_GC_RUN_INTERVAL=300ms", "FLOTILLA_GC_POLL_INTERVAL=" + storePoll.String()}
	s := newStage(t, o, *seed)
	layout := Layout{Fewest: 8, Most: 20}
	for i := 10; i < bankAccounts; i += 10 {
		layout.Borders = append(layout.Borders, mvcc.EncodeKey(bankKey(i)))
	}
	transfers, stopTellers := openBank(t, s)
	orders, err := layout.StartOrders(within(t, 30*time.Second), s.Cluster, *seed)
	check(t, err)
	t.Cleanup(orders.End)

	dir, options := t.TempDir(), backup.CreateOptions{Options: backup.Options{Rate: 80 << 10, StateDir: t.TempDir()}}
	var ids []string
	storm, collected := &storm{stage: s, seen: map[string]int{}}, 0
	for len(ids) < *backups {
		var info backup.Info
		ended := make(chan error, 1)
		go func() {
			var err error
			info, err = backup.Create(within(t, 5*time.Minute), backup.Cluster{Endpoints: s.Endpoints(), ConnectTimeout: time.Minute}, dir, options)
			ended <- err
		}()
		for before := transfers.Load(); len(ended) == 0; {
			names, err := storm.round()
			check(t, err)
			check(t, s.ready(t))
			t.Logf("backup %d: %s; %d transfers since it began", len(ids)+1, strings.Join(names, ", "), transfers.Load()-before)
		}
		check(t, <-ended)
		ids = append(ids, info.ID)
		check(t, process.Poll(within(t, time.Minute), storePoll, func() error { // without the hold, versions go
			if collected = s.sumOf(t, "flotilla_gc_deleted_rows_total{"); collected == 0 {
				return errors.New("no version was collected")
			}
			return nil
		}))
	}
	stopTellers()
	orders.End()
	t.Logf("%d transfers, %d rows collected, faults %v, orders %v", transfers.Load(), collected, storm.seen, orders.Ended)
	check(t, s.Kill())
	auditBackups(t, dir, ids)
}

// openBank creates the accounts, and starts tellers that use all commit protocols.
func openBank(t *testing.T, s *stage) (transfers *atomic.Int64, stop func()) {
	check(t, dial(t, s.Cluster, client.Options{}).Update(within(t, time.Minute), func(tx *client.Tx) (err error) {
		for i := range bankAccounts {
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
				from := random.IntN(bankAccounts)
				if transfer(ctx, kv, from, (from+1+random.IntN(bankAccounts-1))%bankAccounts, 1+random.IntN(99)) == nil {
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

func auditBackups(t *testing.T, dir string, ids []string) {
	binary, err := process.Binary()
	check(t, err)
	engine := "pebble"
	if *kindOfEngine == engine {
		engine = "badger"
	}
	other, err := process.StartCluster(within(t, time.Minute), process.ClusterOptions{Binary: binary, Dir: t.TempDir(), Stores: 1, Engine: engine})
	check(t, err)
	t.Cleanup(func() { _ = other.Kill() })
	kv, changed := dial(t, other, client.Options{}), 0
	for _, id := range ids {
		ctx := within(t, time.Minute)
		_, err := backup.Restore(ctx, backup.Cluster{Endpoints: other.Endpoints()}, dir,
			backup.RestoreOptions{ID: id, ToPrefix: []byte(id + "/"), Options: backup.Options{StateDir: t.TempDir()}})
		check(t, err)
		accounts, total := 0, 0
		check(t, kv.View(ctx, func(tx *client.Tx) error {
			for p, err := range tx.Range(ctx, client.Scan{From: []byte(id + "/"), To: []byte(id + "0")}) {
				check(t, err)
				balance, err := balanceOf(p.Value)
				check(t, err)
				if accounts, total = accounts+1, total+balance; balance != bankBalance {
					changed++
				}
			}
			return nil
		}))
		if accounts != bankAccounts || total != bankAccounts*bankBalance {
			t.Errorf("backup %s has %d accounts with a total of %d", id, accounts, total)
		}
	}
	if changed == 0 && len(ids) > 1 {
		t.Error("no backup shows a transfer")
	}
}
