package roundtrips

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

// hasLocks reports whether a store has a lock on a row with a prefix.
func (g *gateways) hasLocks(s *store, prefix byte) bool {
	view := s.running.Load().Engine().Snapshot()
	defer view.Close()

	locks := view.Iterator(engine.Lock, engine.IterOptions{Lower: g.encoded([]byte{prefix}), Upper: g.encoded([]byte{prefix + 1})})
	defer func() { _ = locks.Close() }() // the engine is in memory
	return locks.First()
}

// The locks of a large entry, or of its fold, must not outlast the election by much.
func TestDeathDuringALargeWriteIsBrief(t *testing.T) {
	for name, prefix := range map[string]byte{"entry": etcdrow.Journal, "fold": etcdrow.Key} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, c *cluster) {
				g := startGateways(t, c)
				victim, remote := g.sequencer(), g.hosts[2]

				large := &pb.PutRequest{Key: []byte("large"), Value: make([]byte, 5<<20)}
				_, _ = rand.Read(large.Value) // it never fails
				go func() { _, _ = remote.running.Load().Put(t.Context(), large) }()
				for began := time.Now(); !g.hasLocks(victim, prefix); pass(roundTrip / 4) {
					require.Less(t, time.Since(began), time.Minute)
				}

				victim.kill(t)
				died := time.Now()
				_, err := remote.put(t.Context(), "k", 0)
				for client.IsOutcomeUnknown(err) {
					_, err = remote.put(t.Context(), "k", 0)
				}
				require.NoError(t, err)
				require.Less(t, time.Since(died), 6*time.Second)
			})
		})
	}
}

// slowTxn returns a transaction that reads for over five seconds.
func slowTxn() *pb.TxnRequest {
	txn := new(pb.TxnRequest)
	for n := range 10_000 {
		put := &pb.PutRequest{Key: fmt.Append(nil, "many/", n), Value: make([]byte, 450)}
		txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	}
	return txn
}

func TestSlowWriteSucceedsBesideABusySequencer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		gateway, slow := g.hosts[2], g.add(&host{byItself: true})
		busy, stop := context.WithTimeout(t.Context(), 45*time.Second)
		var writer sync.WaitGroup
		writer.Go(func() {
			pause, _ := keepWriting(busy, t, gateway, "k")
			assert.Greater(t, pause, 5*time.Second, "the write is slower than any single claim")
		})
		defer writer.Wait()
		defer stop()

		_, err := slow.running.Load().Txn(busy, slowTxn())
		require.NoError(t, err)

		written := time.Now()
		_, err = gateway.put(t.Context(), "next", 0)
		require.NoError(t, err)
		require.Less(t, time.Since(written), time.Second, "the turn has ended")
	})
}

func TestLongTurnEndsWithItsWriter(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		gateway, slow := g.hosts[2], g.add(&host{byItself: true}).running.Load()
		go func() { _, _ = slow.Txn(slow.ctx, slowTxn()) }()

		killed := make(chan time.Time, 1)
		for began := time.Now(); len(killed) == 0; {
			require.Less(t, time.Since(began), time.Minute, "no write has had to wait")
			held := time.AfterFunc(3*time.Second, func() {
				killed <- time.Now()
				slow.kill()
			})
			_, err := gateway.put(t.Context(), "k", 0)
			require.NoError(t, err)
			held.Stop()
		}
		require.Less(t, time.Since(<-killed), 3*time.Second)
	})
}
