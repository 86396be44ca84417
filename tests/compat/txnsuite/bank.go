package txnsuite

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	tikverr "github.com/tikv/client-go/v2/error"
)

const (
	accounts = 40
	deposit  = 1000 // on each account, at the beginning
	tellers  = 6

	accountPrefix = "bank/account/"
	receiptPrefix = "bank/receipt/"
)

func account(i int) string { return fmt.Sprintf("%s%03d", accountPrefix, i) }

// bank moves money between accounts that lie in several regions. Each transfer is one
// transaction, with a receipt in it.
type bank struct {
	*suite
	stores             []*metapb.Store
	ended              atomic.Bool
	transfers          atomic.Int64
	conflicts, unknown atomic.Int64
	reads              atomic.Int64
	moves, merges      atomic.Int64
	kills              atomic.Int64

	mu       sync.Mutex
	receipts map[string]fate
}

// fate is what a client was told of a transfer.
type fate int

const (
	done fate = iota
	failed
	undetermined
)

// Bank transfers money while regions split. With an operator, leaders move, regions merge,
// and processes are killed and started again. The total is the same at every read, and at
// the end the accounts hold what the receipts say. Half of the tellers commit in one round.
func Bank(t *testing.T) {
	b := &bank{suite: open(t, read(t)), receipts: map[string]fate{}}
	var pairs []string
	for i := range accounts {
		pairs = append(pairs, account(i), strconv.Itoa(deposit))
	}
	b.put(t, pairs...)
	b.split(t, account(10), account(20), account(30))
	first := b.now(t)
	stores, err := b.GetPDClient().GetAllStores(within(t, 30*time.Second))
	check(t, err)
	b.stores = stores

	errs, people := make(chan error, 100), uint64(0)
	var running sync.WaitGroup
	run := func(what string, step func(s *suite, r *rand.Rand, n int) error) {
		people++
		s, r := open(t, b.settings), rand.New(rand.NewPCG(b.seed, people))
		running.Go(func() {
			for n := 0; !b.ended.Load(); n++ {
				if err := step(s, r, n); err != nil {
					errs <- fmt.Errorf("%s: %w", what, err)
					b.ended.Store(true)
				}
			}
		})
	}
	var links [tellers]*Link
	for id := range tellers {
		run("teller", func(s *suite, r *rand.Rand, n int) error {
			s.oneRound, links[id] = id%2 == 0, s.link
			return b.transfer(s, r, fmt.Sprintf("%s%d/%06d", receiptPrefix, id, n))
		})
	}
	for range 2 {
		run("auditor", b.audit)
	}
	run("auditor of the past", func(s *suite, r *rand.Rand, n int) error { return b.auditAt(s, first, n) })
	run("splitter", func(s *suite, r *rand.Rand, _ int) error { return b.splitSomewhere(s, r) })
	if os.Getenv("FLOTILLA_OPERATOR") != "" {
		o := findOperator(t)
		run("operator", func(s *suite, r *rand.Rand, _ int) error { return b.changeRegion(s, r, o) })
		run("killer", func(_ *suite, r *rand.Rand, _ int) error { return b.kill(r, o) })
	}
	b.pause(b.lasts)
	for end := time.Now().Add(2 * time.Minute); !b.didEnough() && !b.ended.Load() && time.Now().Before(end); {
		b.pause(100 * time.Millisecond) // a busy machine needs longer
	}
	b.ended.Store(true)
	running.Wait()
	close(errs)
	for err := range errs {
		t.Errorf("%+v", err)
	}
	b.balance(t)
	if !slices.ContainsFunc(links[:], func(l *Link) bool { return l != nil && l.Prewrites().Async > 0 }) {
		t.Error("no transfer has used async commit")
	}
	t.Logf("%d transfers, %d conflicts, %d outcomes unknown, %d reads of all accounts, %d leaders moved, %d merges begun, %d processes killed",
		b.transfers.Load(), b.conflicts.Load(), b.unknown.Load(), b.reads.Load(), b.moves.Load(), b.merges.Load(), b.kills.Load())
	if !b.didEnough() {
		t.Error("too little for a test")
	}
	if b.lasts >= time.Minute && b.kills.Load() > 0 && (b.moves.Load() == 0 || b.merges.Load() == 0) {
		t.Error("no region was changed")
	}
}

func (b *bank) didEnough() bool { return b.transfers.Load() >= 50 && b.reads.Load() >= 20 }

// pause returns after a time, or when the bank closes.
func (b *bank) pause(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) && !b.ended.Load(); {
		time.Sleep(10 * time.Millisecond) //sleep: the bank is open for a time
	}
}

// transfer moves money once, and notes what the client was told.
func (b *bank) transfer(s *suite, r *rand.Rand, receipt string) error {
	from := r.IntN(accounts)
	to, amount := (from+1+r.IntN(accounts-1))%accounts, 1+r.IntN(100)
	told, err := done, s.move(from, to, amount, receipt)
	switch {
	case err == nil:
		b.transfers.Add(1)
	case errors.Is(err, tikverr.ErrResultUndetermined):
		told = undetermined
		b.unknown.Add(1)
	case retriable(err):
		told = failed
		b.conflicts.Add(1)
	default:
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.receipts[receipt] = told
	return nil
}

func (s *suite) move(from, to, amount int, receipt string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	txn, err := s.Begin()
	if err != nil {
		return err
	}
	for i, change := range map[int]int{from: -amount, to: amount} {
		value, err := getValue(ctx, txn, []byte(account(i)))
		if err != nil {
			return err
		}
		balance, err := strconv.Atoi(string(value))
		if err != nil {
			return err
		}
		if err := txn.Set([]byte(account(i)), []byte(strconv.Itoa(balance+change))); err != nil {
			return err
		}
	}
	if err := txn.Set([]byte(receipt), fmt.Appendf(nil, "%d %d %d", from, to, amount)); err != nil {
		return err
	}
	return txn.Commit(ctx)
}

// audit reads all accounts at a new time.
func (b *bank) audit(s *suite, _ *rand.Rand, n int) error {
	balances, err := b.balances(s, 0, n)
	if err != nil {
		return err
	}
	total := 0
	for _, balance := range balances {
		total += balance
	}
	if len(balances) != accounts || total != accounts*deposit {
		return fmt.Errorf("%d accounts hold %d, want %d with %d", len(balances), total, accounts, accounts*deposit)
	}
	b.reads.Add(1)
	return nil
}

// auditAt reads all accounts as they were before the first transfer.
func (b *bank) auditAt(s *suite, first uint64, n int) error {
	balances, err := b.balances(s, first, n)
	for key, balance := range balances {
		if balance != deposit {
			return fmt.Errorf("at the beginning %s held %d, now it is %d", key, deposit, balance)
		}
	}
	if err == nil && len(balances) != accounts {
		return fmt.Errorf("at the beginning there were %d accounts, now %d", accounts, len(balances))
	}
	b.pause(100 * time.Millisecond)
	return err
}

// balances reads all accounts at a time; 0 is a new one.
func (b *bank) balances(s *suite, at uint64, way int) (map[string]int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	if at == 0 {
		now, err := s.GetTimestamp(ctx)
		if err != nil {
			return nil, err
		}
		at = now
	}
	var keys []string
	for i := range accounts {
		keys = append(keys, account(i))
	}
	rows, err := readRows(ctx, s.GetSnapshot(at), way, accountPrefix, keys)
	if err != nil {
		return nil, err
	}
	balances := map[string]int{}
	for key, value := range rows {
		if balances[key], err = strconv.Atoi(value); err != nil {
			return nil, err
		}
	}
	return balances, nil
}

func (b *bank) splitSomewhere(s *suite, r *rand.Rand) error {
	b.pause(500 * time.Millisecond)
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	_, err := s.SplitRegions(ctx, [][]byte{[]byte(account(r.IntN(accounts)))}, false, nil)
	return err
}

// changeRegion makes another store lead a region, or merges the region with the next one.
func (b *bank) changeRegion(s *suite, r *rand.Rand, o operator) error {
	b.pause(300 * time.Millisecond)
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	at, err := s.locate(ctx, []byte(account(r.IntN(accounts))))
	if err != nil {
		return err
	}
	verb, with, count := "transfer", b.anyStore(r).Id, &b.moves
	if r.IntN(2) == 0 && len(at.EndKey) > 0 {
		next, err := s.locate(ctx, at.EndKey)
		if err != nil {
			return err
		}
		verb, with, count = "merge", next.Region.GetID(), &b.merges
	}
	switch err := o.change(verb, at.Region.GetID(), with); {
	case err == nil:
		count.Add(1)
	case !errors.Is(err, errNotNow):
		return err
	}
	return nil
}

// kill ends a store or the scheduler without warning, and starts it again.
func (b *bank) kill(r *rand.Rand, o operator) error {
	if b.pause(time.Second); b.ended.Load() {
		return nil
	}
	victim := b.anyStore(r).Address
	if r.IntN(5) == 0 {
		victim = b.scheduler[0]
	}
	if err := o.kill(victim); err != nil {
		return err
	}
	b.kills.Add(1)
	b.pause(time.Duration(r.IntN(4)) * time.Second)
	return o.start(victim)
}

func (b *bank) anyStore(r *rand.Rand) *metapb.Store { return b.stores[r.IntN(len(b.stores))] }

// balance holds the accounts against the receipts, and the receipts against what the
// clients were told.
func (b *bank) balance(t *testing.T) {
	t.Helper()
	txn, want := b.begin(t), map[string]int{}
	for i := range accounts {
		want[account(i)] = deposit
	}
	found := map[string]bool{}
	it, err := txn.Iter([]byte(receiptPrefix), after(receiptPrefix))
	for _, row := range list(t, it, err, "") {
		receipt, text, _ := strings.Cut(row, "=")
		var from, to, amount int
		if _, err := fmt.Sscan(text, &from, &to, &amount); err != nil {
			t.Fatalf("%s: %v", row, err)
		}
		want[account(from)] -= amount
		want[account(to)] += amount
		found[receipt] = true
	}
	for receipt, told := range b.receipts {
		if told == done && !found[receipt] || told == failed && found[receipt] {
			t.Errorf("%s: there: %v, though the client was told %d", receipt, found[receipt], told)
		}
		delete(found, receipt)
	}
	if len(found) > 0 {
		t.Errorf("%d receipts of transfers that nobody made", len(found))
	}
	if got, err := b.balances(b.suite, txn.StartTS(), 1); err != nil || !maps.Equal(got, want) {
		t.Errorf("accounts %v, %v; the receipts say %v", got, err, want)
	}
}
