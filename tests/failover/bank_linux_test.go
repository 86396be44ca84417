package failover

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

const accounts = 24

// bank moves money between accounts, whose sum stays 0. Each transfer also raises the counter of
// its teller, so a transfer that is lost or repeated shows.
type bank struct {
	clients   []*client.Client // one for each commit protocol
	transfers []int            // acknowledged, by teller
}

func account(i int) []byte { return fmt.Appendf(nil, "account/%02d", i) }

func counter(teller int) []byte { return fmt.Appendf(nil, "account/%02d/teller", teller) }

func (s *scene) openBank() {
	s.bank = new(bank)
	for _, protocol := range []client.Protocol{client.OnePhase, client.AsyncCommit, client.TwoPhases} {
		c, err := client.Dial(s.ctx, s.Endpoints(), nil, client.Options{Protocol: protocol})
		require.NoError(s.t, err)
		s.t.Cleanup(c.Close)
		s.bank.clients, s.bank.transfers = append(s.bank.clients, c), append(s.bank.transfers, 0)
	}
	require.NoError(s.t, s.bank.transfer(s.ctx, 0)) // makes the cluster transactional before it is split
}

func (s *scene) startTellers() {
	for teller := range s.bank.clients {
		s.keep(fmt.Sprint("teller ", teller), 50*time.Millisecond, func() error { return s.bank.transfer(s.ctx, teller) })
	}
	s.keep("auditor", 100*time.Millisecond, func() error { return s.bank.audit(s.ctx) })
}

// closeBank checks the final state, and returns the number of transfers.
func (s *scene) closeBank() (transfers int) {
	require.NoError(s.t, s.bank.audit(s.ctx))
	for teller, c := range s.bank.clients {
		require.NoError(s.t, c.View(s.ctx, func(tx *client.Tx) error {
			counted, err := number(s.ctx, tx, counter(teller))
			require.Equal(s.t, s.bank.transfers[teller], counted, "transfers of teller %d", teller)
			return err
		}))
		transfers += s.bank.transfers[teller]
	}
	return transfers
}

func (b *bank) transfer(ctx context.Context, teller int) error {
	amount := 1 + rand.N(100)
	err := b.clients[teller].Update(ctx, func(tx *client.Tx) error {
		if err := add(ctx, tx, account(rand.N(accounts)), amount); err != nil {
			return err
		}
		if err := add(ctx, tx, account(rand.N(accounts)), -amount); err != nil {
			return err
		}
		return add(ctx, tx, counter(teller), 1)
	})
	if err == nil {
		b.transfers[teller]++
	}
	return err
}

func (b *bank) audit(ctx context.Context) error {
	return b.clients[0].View(ctx, func(tx *client.Tx) error {
		sum := 0
		for i := range accounts {
			balance, err := number(ctx, tx, account(i))
			if err != nil {
				return err
			}
			sum += balance
		}
		if sum != 0 {
			return fmt.Errorf("the accounts sum to %d at %d", sum, tx.StartTS())
		}
		return nil
	})
}

// number returns the value of a key; a missing key counts as 0.
func number(ctx context.Context, tx *client.Tx, key []byte) (int, error) {
	value, found, err := tx.Get(ctx, key)
	if err != nil || !found {
		return 0, err
	}
	return strconv.Atoi(string(value))
}

func add(ctx context.Context, tx *client.Tx, key []byte, amount int) error {
	n, err := number(ctx, tx, key)
	if err != nil {
		return err
	}
	return tx.Put(key, []byte(strconv.Itoa(n+amount)))
}
