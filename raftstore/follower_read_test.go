package raftstore_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// replicaRef is firstRef for a read on any replica.
var replicaRef = region.Ref{Region: 1, Epoch: firstRef.Epoch, Replica: true}

// gatedEngine keeps batches waiting while its gate is shut.
type gatedEngine struct {
	engine.Engine
	mu   sync.Mutex
	gate chan struct{} // nil: open
}

func (e *gatedEngine) Write(b *engine.Batch) (uint64, error) {
	e.mu.Lock()
	gate := e.gate
	e.mu.Unlock()
	if gate != nil {
		<-gate
	}
	return e.Engine.Write(b)
}

func (e *gatedEngine) shut() (open func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	gate := make(chan struct{})
	e.gate = gate
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.gate = nil
		close(gate)
	}
}

func readAt(s *raftstore.Store, ref region.Ref, key string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	view, err := s.Snapshot(ctx, ref)
	if err != nil {
		return "", err
	}
	defer view.Close()
	value, _, err := view.Get(engine.Raw, []byte(key))
	return string(value), err
}

// What one reader has seen on a follower, a later one sees at the leader, although
// the leader's own engine is behind.
func TestALeaseReadShowsWhatAFollowerHasShown(t *testing.T) {
	gates := map[uint64]*gatedEngine{}
	c := newCluster(t, 3)
	c.options = func(o *raftstore.Options) {
		gates[o.StoreID] = &gatedEngine{Engine: o.Engine}
		o.Engine = gates[o.StoreID]
	}
	c.start().bootstrap()
	c.put("a", "old")
	leader := c.leader()
	open := gates[leader].shut()
	defer func() {
		if open != nil {
			open()
		}
	}()
	written := make(chan error, 1)
	c.nodes[leader].store.Submit(firstRef, &raftstore.Write{Ops: []engine.Op{{CF: engine.Raw, Key: []byte("a"), Value: []byte("new")}}},
		func(err error) { written <- err })
	follower := c.nodes[leader%3+1].store
	wait.Until(t, "the follower shows the write", func() bool {
		value, err := readAt(follower, replicaRef, "a")
		return err == nil && value == "new"
	})

	answers := make(chan string, 1)
	c.nodes[leader].store.SubmitRead(firstRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
		if err != nil {
			answers <- err.Error()
			return
		}
		defer view.Close()
		value, _, _ := view.Get(engine.Raw, []byte("a"))
		answers <- string(value)
	})
	open()
	open = nil
	require.Equal(t, "new", <-answers)
	require.NoError(t, <-written)
	require.NotZero(t, follower.Status().Counters.ReplicaReads)
}

// S13: only a request for exactly this shape of the region is served, by whatever
// replica and on whatever path.
func TestOnlyAnEqualEpochIsRead(t *testing.T) {
	m := newManual(t, 3).boot()
	m.tick(2)
	for _, n := range m.nodes {
		for _, replica := range []bool{false, true} {
			for version := uint64(0); version <= 3; version++ {
				for conf := uint64(0); conf <= 2; conf++ {
					ref := region.Ref{Region: 1, Epoch: region.Epoch{ConfVer: conf, Version: version}, Replica: replica}
					got := error(errNoAnswer)
					n.store.SubmitRead(ref, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
						if got = err; view != nil {
							view.Close()
						}
					})
					m.run()
					switch {
					case n.id != 1 && !replica:
						require.IsType(t, &region.NotLeader{}, got, "store %d: %+v", n.id, ref)
					case version != 1:
						require.IsType(t, &region.EpochNotMatch{}, got, "store %d: %+v", n.id, ref)
					default:
						require.NoError(t, got, "store %d: %+v", n.id, ref)
					}
				}
			}
		}
	}
}

var errNoAnswer = errors.New("no answer")

// S14: a read that waits on a follower does not outlive the leader it asked.
func TestAFollowerReadEndsWithItsLeader(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	c.put("a", "1")
	leader := c.leader()
	follower := c.nodes[leader%3+1]
	c.network.mu.Lock()
	c.network.isolated[leader] = true
	c.network.mu.Unlock()
	answered := make(chan error, 1)
	follower.store.SubmitRead(replicaRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
		if view != nil {
			view.Close()
		}
		answered <- err
	})
	err := <-answered
	var notLeader *region.NotLeader
	require.ErrorAs(t, err, &notLeader)
	wait.Until(t, "the follower reads under the next leader", func() bool {
		value, err := readAt(follower.store, replicaRef, "a")
		return err == nil && value == "1"
	})
}

// Reads on all replicas, while one writer counts up and leaders change, never go
// back behind what was acknowledged or seen before.
func TestReplicaReadsNeverGoBack(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	c.put("n", string(rune(1)))
	ctx, cancel := context.WithCancel(t.Context())
	var mu sync.Mutex
	seen := rune(1) // acknowledged to a client
	var work sync.WaitGroup
	work.Go(func() {
		for n := rune(2); ctx.Err() == nil; n++ {
			if c.tryPut(ctx, "n", string(n)) == nil {
				mu.Lock()
				seen = max(seen, n)
				mu.Unlock()
			}
		}
	})
	reads := make([]int, 3)
	for i := range reads {
		s := c.nodes[uint64(i+1)].store
		work.Go(func() {
			for ctx.Err() == nil {
				mu.Lock()
				before := seen
				mu.Unlock()
				value, err := readAt(s, replicaRef, "n")
				if err != nil {
					continue
				}
				n := []rune(value)[0]
				mu.Lock()
				seen = max(seen, n)
				mu.Unlock()
				if reads[i]++; n < before {
					t.Errorf("store %d shows %d after %d was seen", i+1, n, before)
					return
				}
			}
		})
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 4 {
		at := rune(0)
		mu.Lock()
		at = seen
		mu.Unlock()
		wait.Until(t, "progress", func() bool { mu.Lock(); defer mu.Unlock(); return seen > at+50 })
		cut := uint64(random.IntN(3) + 1)
		c.network.mu.Lock()
		clear(c.network.isolated)
		c.network.isolated[cut] = true
		c.network.mu.Unlock()
	}
	c.network.mu.Lock()
	clear(c.network.isolated)
	c.network.mu.Unlock()
	wait.Until(t, "reads on every replica", func() bool {
		all := uint64(0)
		for _, n := range c.nodes {
			if n.store.Status().Counters.ReplicaReads > 0 {
				all++
			}
		}
		return all >= 2
	})
	cancel()
	work.Wait()
	t.Log("reads:", reads)
}

// A follower gives its leader up and hears it again in the same round. Its reads are
// answered all the same, if only with an error.
func TestReadsOfAFollowerThatDoubtedItsLeader(t *testing.T) {
	for silence := 5; silence < 25; silence++ {
		m := newManual(t, 3).boot()
		m.write(m.nodes[0], "k", "v")
		m.tick(3)
		second := m.nodes[1]
		var heartbeat *raft_serverpb.RaftMessage
		m.lost = func(r *raft_serverpb.RaftMessage) bool {
			if r.ToPeer.StoreId == 2 && r.RegionId == 1 && r.Message.GetMsgType() == eraftpb.MessageType_MsgHeartbeat {
				heartbeat = clone(r)
			}
			return r.ToPeer.StoreId == 2 || r.FromPeer.StoreId == 2
		}
		ref, answered := firstRef, false
		ref.Replica = true
		second.store.SubmitRead(ref, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
			answered = true
			if view != nil {
				view.Close()
			}
		})
		m.tick(silence)
		second.store.Tick() // the tick and the heartbeat are there when the loop comes round
		require.NoError(t, second.store.HandleRaftMessage(heartbeat))
		m.lost = nil
		m.run()
		m.tick(1000)
		require.True(t, answered, "silence of %d ticks: no answer after 1000 more", silence)
	}
}
