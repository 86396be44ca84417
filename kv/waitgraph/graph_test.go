package waitgraph_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/kv/waitgraph"
)

// wait is a wait as it really is.
type wait struct {
	store, id, waiter, holder uint64
	began                     time.Time
}

func (w wait) key() []byte { return fmt.Append(nil, "key ", w.id) }

// cluster is the truth, the graph, and the messages between them.
type cluster struct {
	now     time.Time
	graph   waitgraph.Graph
	waits   []wait
	lastID  uint64
	replies map[uint64]*waitpb.Reply  // the last one of each store
	sent    map[uint64]*waitpb.Report // on their way
	victims []uint64
}

func newCluster() *cluster {
	return &cluster{now: time.Unix(1e9, 0), replies: map[uint64]*waitpb.Reply{}, sent: map[uint64]*waitpb.Report{}}
}

func (c *cluster) add(store, waiter, holder uint64) {
	c.lastID++
	c.now = c.now.Add(time.Millisecond)
	c.waits = append(c.waits, wait{store, c.lastID, waiter, holder, c.now})
}

func (c *cluster) remove(id uint64) {
	c.waits = slices.DeleteFunc(c.waits, func(w wait) bool { return w.id == id })
}

// send makes the report of a store.
func (c *cluster) send(store uint64) {
	r := &waitpb.Report{StoreId: store}
	for _, w := range c.waits {
		if w.store != store {
			continue
		}
		r.Edges = append(r.Edges, &waitpb.Edge{Id: w.id, Waiter: w.waiter, Holder: w.holder, WaitedMicros: c.now.Sub(w.began).Microseconds()})
		for _, q := range c.replies[store].GetQuestions() {
			if q.Edge == w.id {
				r.Confirmations = append(r.Confirmations, &waitpb.Confirmation{Question: q, Key: w.key()})
			}
		}
	}
	c.sent[store] = r
}

// deliver gives a report to the graph, and carries out the reply unless it is lost.
func (c *cluster) deliver(store uint64, lost bool) []*waitpb.Deadlock {
	reply := c.graph.Report(c.now, c.sent[store])
	delete(c.sent, store)
	if lost {
		reply = nil
	}
	c.replies[store] = reply
	for _, d := range reply.GetDeadlocks() {
		if i := slices.IndexFunc(c.waits, func(w wait) bool { return w.id == d.Edge }); i >= 0 {
			c.victims = append(c.victims, c.waits[i].waiter)
			c.remove(d.Edge)
		}
	}
	return reply.GetDeadlocks()
}

// rounds lets the stores report n times, and returns the deadlocks.
func (c *cluster) rounds(n int, stores ...uint64) (found []*waitpb.Deadlock) {
	for range n {
		for _, store := range stores {
			c.send(store)
			found = append(found, c.deliver(store, false)...)
		}
	}
	return found
}

// deadlocked reports whether the waits have a cycle. It removes waits for transactions that run.
func (c *cluster) deadlocked() bool {
	left := slices.Clone(c.waits)
	for before := -1; len(left) != before; {
		before = len(left)
		waiting := map[uint64]bool{}
		for _, w := range left {
			waiting[w.waiter] = true
		}
		left = slices.DeleteFunc(left, func(w wait) bool { return !waiting[w.holder] })
	}
	return len(left) > 0
}

func TestARingLosesTheWaitThatBeganLast(t *testing.T) {
	for size := uint64(2); size <= 10; size++ {
		c := newCluster()
		c.add(1, 100, 1) // waits for the ring, and is no part of it
		for i := range size {
			waiter := size - i
			c.add(1+i%3, waiter, waiter%size+1)
		}
		c.add(2, 101, 2)
		found := c.rounds(4, 1, 2, 3)
		require.Equal(t, []uint64{1}, c.victims)
		require.Len(t, found[0].Chain, int(size))
		for i, w := range found[0].Chain {
			waiter := (uint64(i)+1)%size + 1
			require.Equal(t, []uint64{waiter, waiter%size + 1}, []uint64{w.Waiter, w.Holder})
			require.Equal(t, wait{id: size - waiter + 2}.key(), w.Key)
		}
		require.Empty(t, c.rounds(4, 1, 2, 3))
	}
}

func TestEdgesThatNeverExistedTogetherAreNoDeadlock(t *testing.T) {
	c := newCluster()
	c.add(1, 1, 2)
	c.rounds(1, 1)
	c.remove(1)
	c.add(2, 2, 1)
	require.Empty(t, c.rounds(5, 2))
	require.Empty(t, c.rounds(5, 1, 2))
}

func TestAnOldConfirmationDoesNotCount(t *testing.T) {
	c := newCluster()
	c.add(1, 1, 2)
	c.add(2, 2, 1)
	c.rounds(1, 2)
	c.rounds(2, 1) // store 1 confirms its edge
	c.remove(1)
	c.remove(2)
	c.add(2, 2, 1)
	require.Empty(t, c.rounds(5, 2))
}

func TestTheEdgesOfASilentStoreExpire(t *testing.T) {
	c := newCluster()
	c.add(1, 1, 2)
	c.add(2, 2, 1)
	c.rounds(1, 1, 2)
	c.add(3, 1, 2) // its cycle shares an edge with the one that store 1 never confirms
	require.Empty(t, c.rounds(5, 2, 3))
	c.now = c.now.Add(waitgraph.Expiry / 2)
	require.Empty(t, c.rounds(5, 2, 3))
	c.now = c.now.Add(waitgraph.Expiry/2 + time.Millisecond)
	require.Len(t, c.rounds(5, 2, 3), 1)
}

func TestCyclesAboveTheLimitWaitForTheirTurn(t *testing.T) {
	c := newCluster()
	for i := range uint64(waitgraph.MostSuspects) {
		c.add(1, 2*i+1, 2*i+2)
		c.add(1, 2*i+2, 2*i+1)
	}
	require.Len(t, c.rounds(2, 1), waitgraph.MostSuspects/2)
	require.Len(t, c.rounds(4, 1), waitgraph.MostSuspects/2)
}

// Waits begin and end while reports are late, replies are lost and the detector is replaced. Every
// deadlock must have existed, and none may be left when all is quiet.
func TestModel(t *testing.T) {
	deadlocks, seeds := 0, 200
	if testing.Short() {
		seeds = 40
	}
	for seed := range uint64(seeds) {
		c, r := newCluster(), rand.New(rand.NewPCG(seed, 0))
		var history [][]wait
		for range 300 {
			store := 1 + r.Uint64N(3)
			switch n := r.IntN(100); {
			case n < 20:
				waiter := r.Uint64N(6)
				c.add(store, 1+waiter, 1+(waiter+1+r.Uint64N(5))%6)
				history = append(history, slices.Clone(c.waits))
			case n < 35 && len(c.waits) > 0:
				c.remove(c.waits[r.IntN(len(c.waits))].id)
			case n == 35:
				c.graph = waitgraph.Graph{}
			case c.sent[store] == nil:
				c.send(store)
			default:
				for _, d := range c.deliver(store, r.IntN(10) == 0) {
					deadlocks++
					require.True(t, slices.ContainsFunc(history, func(waits []wait) bool { return isRingOf(d.Chain, waits) }), "seed %d: %v", seed, d)
				}
			}
		}
		c.rounds(4*len(c.waits), 1, 2, 3)
		require.False(t, c.deadlocked(), "seed %d", seed)
	}
	require.Greater(t, deadlocks, seeds)
}

func isRingOf(chain []*waitpb.Wait, waits []wait) bool {
	for i, link := range chain {
		same := func(w wait) bool {
			return w.waiter == link.Waiter && w.holder == link.Holder && slices.Equal(w.key(), link.Key)
		}
		if link.Holder != chain[(i+1)%len(chain)].Waiter || !slices.ContainsFunc(waits, same) {
			return false
		}
	}
	return true
}
