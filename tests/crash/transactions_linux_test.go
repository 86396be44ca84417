package crash

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/kv/mvcc"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/cluster"
)

// Transactions write three keys in three regions. No acknowledged one is lost, and none is
// seen by half, whenever the power of all machines goes: while every writer's transaction is
// between its two phases, all keys locked and none committed; and, in every third cycle, at
// any moment and with the client, whose locks others must then remove.
func TestPowerCutsDuringTransactions(t *testing.T) {
	for _, engine := range []string{"badger", "pebble"} {
		t.Run(engine, func(t *testing.T) {
			m := start(t, engine, 3, *seed)
			gate := m.transact(t)
			for cycle := range max(kindsOfCut, *cycles) {
				stop := m.write(cycle)
				require.NoError(t, m.ledger.WaitFor(within(t, 30*time.Second), trafficBefore))
				between, clientToo := writers, cycle%3 == 2
				if clientToo {
					between = 0
				} else {
					gate.shut()
				}
				require.NoError(t, gate.await(within(t, 10*time.Second), between))
				disks, err := cut(m.seed+uint64(100*cycle), m.all)
				require.NoError(t, err)
				if clientToo {
					m.close()
				}
				require.NoError(t, reboot(m.all, disks))
				if clientToo {
					stop()
					m.connect(gate)
				}
				if cycle%3 == 1 {
					m.verify(t) // readers meet the locks before their writers go on
				}
				gate.open()
				stop()
				m.verify(t)
				t.Logf("cycle %d: %d transactions were between their phases, %d acknowledged so far", cycle, between, m.ledger.Acknowledged())
			}
		})
	}
}

// transact makes the machines' client write in transactions over three regions.
func (m *machines) transact(t *testing.T) *gate {
	t.Helper()
	var borders [][]byte
	for _, part := range parts[1:] {
		borders = append(borders, mvcc.EncodeKey([]byte(part)))
	}
	require.NoError(t, m.cluster.Split(within(t, 30*time.Second), borders...))
	s, err := scheduler.New(within(t, 10*time.Second), []string{m.cluster.Scheduler.Address}, scheduler.Options{})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	g := &gate{Locator: client.Scheduler(s)}
	g.open()
	m.close() // the raw client
	m.connect(g)
	return g
}

func (m *machines) connect(g *gate) {
	kv := client.New(g, client.Options{Protocol: client.TwoPhases})
	m.kv, m.close = &threefold{kv: kv}, kv.Close
}

// parts are where the three keys of a transaction begin, each in a region of its own.
var parts = []string{"a/", "b/", "c/"}

// threefold writes each value under three keys, in one transaction.
type threefold struct {
	cluster.KV // which nobody swaps
	kv         *client.Client
}

func (f *threefold) Put(ctx context.Context, key, value []byte) error {
	locked := new(atomic.Bool)
	return f.kv.Update(context.WithValue(ctx, lockedKey{}, locked), func(tx *client.Tx) error {
		locked.Store(false)
		for _, part := range parts {
			if err := tx.Put(append([]byte(part), key...), value); err != nil {
				return err
			}
		}
		locked.Store(true) // when the client asks for a time again
		return nil
	})
}

func (f *threefold) Get(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	err = f.kv.View(ctx, func(tx *client.Tx) error {
		var keys [][]byte
		for _, part := range parts {
			keys = append(keys, append([]byte(part), key...))
		}
		held, err := tx.BatchGet(ctx, keys)
		if err != nil {
			return err
		}
		if different := func(v []byte) bool { return string(v) != string(held[0]) }; slices.ContainsFunc(held, different) {
			return fmt.Errorf("half a transaction: %q", held)
		}
		value, found = held[0], held[0] != nil
		return nil
	})
	return value, found, err
}

// lockedKey is where the context of a transaction tells that its next timestamp is that of
// its commit.
type lockedKey struct{}

// A gate stands between the phases of transactions, because a client asks for the time of
// the commit when all keys are locked.
type gate struct {
	driver.Locator

	mu      sync.Mutex
	opened  env.Event
	waiting int
}

func (g *gate) Timestamp(ctx context.Context) (uint64, error) {
	if locked, ok := ctx.Value(lockedKey{}).(*atomic.Bool); ok && locked.Load() {
		g.mu.Lock()
		g.waiting++
		opened := g.opened
		g.mu.Unlock()
		err := opened.Wait(ctx)
		g.mu.Lock()
		g.waiting--
		g.mu.Unlock()
		if err != nil {
			return 0, err
		}
	}
	return g.Locator.(driver.Timestamps).Timestamp(ctx)
}

func (g *gate) shut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.opened = env.NewEvent(env.Real())
}

func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened == nil {
		g.opened = env.NewEvent(env.Real())
	}
	g.opened.Wake()
}

// await waits until some transactions wait at the gate.
func (g *gate) await(ctx context.Context, n int) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		g.mu.Lock()
		waiting := g.waiting
		g.mu.Unlock()
		if waiting >= n {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.Join(ctx.Err(), fmt.Errorf("%d transactions are between their phases, not %d", waiting, n))
		}
	}
}
