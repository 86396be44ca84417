//go:build linux

package standby

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

const (
	accounts       = 40
	openingBalance = 1000
	longestReceipt = 8 * time.Second
)

// A bank moves money between accounts in several regions. Each transfer also writes a line of the
// ledger, and a receipt that expires.
type bank struct {
	t      *testing.T
	lastID atomic.Int64

	mu           sync.Mutex
	acknowledged map[string]client.Timestamp // the commit of each transfer, by its key in the ledger
}

func accountKey(i int) []byte { return fmt.Appendf(nil, "account/%02d", i) }

func openBank(s *site) *bank {
	c := s.dial(bankApp, client.Options{Keyspace: bankApp})
	defer c.Close()

	ctx := s.t.Context()
	require.NoError(s.t, c.Update(ctx, func(tx *client.Tx) (err error) {
		for i := range accounts {
			err = errors.Join(err, tx.Put(accountKey(i), fmt.Append(nil, openingBalance)))
		}
		return err
	}))

	space, err := c.Keyspace(ctx)
	require.NoError(s.t, err)
	var bounds [][]byte
	for _, key := range [][]byte{accountKey(accounts / 3), accountKey(2 * accounts / 3), []byte("ledger/")} {
		bounds = append(bounds, slices.Concat(space.TxnPrefix, key))
	}

	schedulers, err := scheduler.New(ctx, s.Endpoints(), scheduler.Options{TLS: s.TLS})
	require.NoError(s.t, err)
	defer schedulers.Close()
	require.NoError(s.t, bulk.Cluster{Scheduler: schedulers, Transactional: true}.Split(ctx, bounds))

	return &bank{t: s.t, acknowledged: make(map[string]client.Timestamp)}
}

type transfer struct{ from, to, amount int }

func newTransfer(intN func(int) int) transfer {
	from := intN(accounts)
	return transfer{from: from, to: (from + 1 + intN(accounts-1)) % accounts, amount: 1 + intN(50)}
}

// apply changes both balances, and writes a line of the ledger.
func (t transfer) apply(ctx context.Context, tx *client.Tx, line string) error {
	if _, err := tx.Increment(ctx, accountKey(t.from), -int64(t.amount)); err != nil {
		return err
	}
	if _, err := tx.Increment(ctx, accountKey(t.to), int64(t.amount)); err != nil {
		return err
	}
	return tx.Put([]byte(line), fmt.Append(nil, t.from, t.to, t.amount))
}

// teller returns a step that makes one transfer.
func (b *bank) teller(c *client.Client, seed uint64) step {
	random := rand.New(rand.NewPCG(seed, 0))
	return func(ctx context.Context) error {
		id, t := b.lastID.Add(1), newTransfer(random.IntN)
		life := time.Second + time.Duration(random.Int64N(int64(longestReceipt-time.Second)))
		line := fmt.Sprintf("ledger/%07d", id)

		var last *client.Tx
		err := c.Update(ctx, func(tx *client.Tx) error {
			last = tx
			if err := t.apply(ctx, tx, line); err != nil {
				return err
			}
			return tx.PutTTL(fmt.Appendf(nil, "receipt/%07d", id), []byte(line), life)
		})
		if err != nil {
			return err
		}

		b.mu.Lock()
		defer b.mu.Unlock()
		b.acknowledged[line] = last.CommitTS()
		return nil
	}
}

// auditBalances checks the balances in the bank's rows against the ledger. A transfer that was applied
// twice has only one line there.
func (b *bank) auditBalances(rows map[string]row) {
	b.t.Helper()
	var moved [accounts]int
	for key, r := range rows {
		if strings.HasPrefix(key, "ledger/") {
			var from, to, amount int
			_, err := fmt.Sscan(r.value, &from, &to, &amount)
			require.NoError(b.t, err)
			moved[from] -= amount
			moved[to] += amount
		}
	}

	var total int
	var changes [accounts]int
	for i := range accounts {
		balance, err := strconv.Atoi(rows[string(accountKey(i))].value)
		require.NoError(b.t, err)
		total += balance
		changes[i] = balance - openingBalance
	}
	require.Equal(b.t, accounts*openingBalance, total, "the bank's total")
	require.Equal(b.t, moved, changes, "the balances must follow from the ledger")
}

// audit checks the balances. The ledger must also have all transfers that were acknowledged with a
// commit up to a time, and none of the later ones.
func (b *bank) audit(rows map[string]row, upTo client.Timestamp) {
	b.t.Helper()
	b.auditBalances(rows)

	b.mu.Lock()
	defer b.mu.Unlock()
	for line, commit := range b.acknowledged {
		_, present := rows[line]
		require.Equal(b.t, commit <= upTo, present, "the presence of %s, which committed at %d, in the ledger of %d", line, commit, upTo)
	}
}

// forgetAfter forgets the transfers that were lost with the source, and returns their number.
func (b *bank) forgetAfter(at client.Timestamp) (lost int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for line, commit := range b.acknowledged {
		if commit > at {
			delete(b.acknowledged, line)
			lost++
		}
	}
	return lost
}

// awaitExpiry waits until a site has deleted the receipts among the bank's earlier rows.
func (b *bank) awaitExpiry(s *site, earlier map[string]row) {
	b.t.Helper()
	wait.NoError(b.t, "the source's receipts expire", func() error {
		for key := range s.rows(bankApp, s.now()) {
			if _, copied := earlier[key]; copied && strings.HasPrefix(key, "receipt/") {
				return fmt.Errorf("%s remains", key)
			}
		}
		return nil
	})
}
