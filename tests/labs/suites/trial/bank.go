package trial

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/process"
)

const accounts, tellers = 12, 3

// BankSplits are keys at which a split separates the bank's accounts.
var BankSplits = [3]string{bound(6), bound(3), bound(9)}

func accountKey(n int) []byte { return fmt.Appendf(nil, "bank/account/%02d", n) }
func bound(n int) string      { return string(mvcc.EncodeKey(accountKey(n))) }

// receiptFormat is the value of the key that a transfer writes besides its two accounts.
const receiptFormat = "%d from %s to %s"

// bank implements Clients. All accounts begin at 0, so in every snapshot the receipts explain the
// balances exactly.
type bank struct {
	t     *judge.T
	trial *Trial
	stop  func()

	mu        sync.Mutex
	committed []string // the keys of the receipts of acknowledged transfers
	failed    []string // of those that were reported to have no effect
}

// StartBank starts tellers who move money in transactions, and an auditor who reads all of it.
func (c *Trial) StartBank() Clients {
	ctx, cancel := context.WithCancel(c.t.Context())
	var all sync.WaitGroup
	b := &bank{t: c.t, trial: c, stop: func() { cancel(); all.Wait() }}
	repeat := func(pause time.Duration, work func(ctx context.Context, n int)) {
		all.Go(func() {
			for n, tick := 0, time.Tick(pause); ctx.Err() == nil; n++ {
				// Stop lets a transaction finish, so that Check need not wait for its locks to expire.
				ctx, cancel := context.WithTimeout(c.t.Context(), patience)
				work(ctx, n)
				cancel()
				<-tick
			}
		})
	}
	for id := range tellers {
		random := rand.New(rand.NewPCG(c.t.Seed(), uint64(1+id)))
		repeat(pause, func(ctx context.Context, n int) { b.transfer(ctx, fmt.Sprintf("bank/receipt/%d/%d", id, n), random) })
	}
	repeat(5*pause, func(ctx context.Context, _ int) { _ = b.audit(ctx) }) // a fault may keep it from reading
	return b
}

func (b *bank) transfer(ctx context.Context, receipt string, random *rand.Rand) {
	chosen, amount := random.Perm(accounts), 1+random.IntN(99)
	from, to := accountKey(chosen[0]), accountKey(chosen[1])
	err := b.trial.KV.Update(ctx, func(tx *client.Tx) error {
		old, err := tx.BatchGet(ctx, [][]byte{from, to})
		if err != nil {
			return err
		}
		return errors.Join(
			tx.Put(from, fmt.Append(nil, balance(old[0])-amount)),
			tx.Put(to, fmt.Append(nil, balance(old[1])+amount)),
			tx.Put([]byte(receipt), fmt.Appendf(nil, receiptFormat, amount, from, to)),
		)
	})
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		b.committed = append(b.committed, receipt)
	} else if !client.IsOutcomeUnknown(err) && ctx.Err() == nil {
		b.trial.logf("the transfer with %s has failed: %v", receipt, err)
		b.failed = append(b.failed, receipt)
	}
}

func balance(value []byte) int {
	n, _ := strconv.Atoi(string(value)) // an account without a value has 0
	return n
}

func (b *bank) outcomes() (committed, failed []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.committed, b.failed
}

// audit reads one snapshot, and fails the run if that breaks a rule. It returns the error of the read.
func (b *bank) audit(ctx context.Context) error {
	committed, failed := b.outcomes()
	return b.trial.KV.View(ctx, func(tx *client.Tx) error {
		rows, want := map[string][]byte{}, map[string]int{}
		for pair, err := range tx.Range(ctx, client.Scan{From: []byte("bank/"), To: []byte("bank0")}) {
			if err != nil {
				return err
			}
			rows[string(pair.Key)] = bytes.Clone(pair.Value)
			amount, from, to := 0, "", ""
			if _, err := fmt.Sscanf(string(pair.Value), receiptFormat, &amount, &from, &to); err == nil {
				want[from] -= amount
				want[to] += amount
			}
		}
		if i := slices.IndexFunc(committed, func(key string) bool { return rows[key] == nil }); i >= 0 {
			b.t.Errorf("an acknowledged transaction must be in every later snapshot: %s is missing", committed[i])
		}
		if i := slices.IndexFunc(failed, func(key string) bool { return rows[key] != nil }); i >= 0 {
			b.t.Errorf("a transaction that has failed must have no effect: %s exists", failed[i])
		}
		for n := range accounts {
			if key := string(accountKey(n)); balance(rows[key]) != want[key] {
				b.t.Errorf("a snapshot must show each transfer wholly or not at all, and no update may be lost: %s holds %d, but its receipts add up to %d",
					key, balance(rows[key]), want[key])
			}
		}
		return nil
	})
}

func (b *bank) Progress(ctx context.Context) error {
	before, _ := b.outcomes()
	return process.Poll(ctx, pause, func() error {
		if now, _ := b.outcomes(); len(now) < len(before)+10 && !b.t.Failed() {
			return fmt.Errorf("only %d more transfers have committed", len(now)-len(before))
		}
		return nil
	})
}

func (b *bank) Stop() { b.stop() }

func (b *bank) Check() {
	b.trial.Await("a snapshot of all accounts", b.audit)
	b.t.Notef("%d transfers", len(b.committed))
}
