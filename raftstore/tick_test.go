package raftstore_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore"
)

// A lease counts on ElectionTicks-1 whole ticks after a heartbeat; a tick from
// before it must not be one of them, even when both wait for the same round.
func TestATickBeforeAHeartbeatDoesNotCountAfterIt(t *testing.T) {
	m := newManual(t, 3)
	m.config.ElectionTicksMax = m.config.ElectionTicks + 1 // so the time-out is known
	m.boot()
	leader, follower := m.nodes[0], m.nodes[1]
	for range m.config.HeartbeatTicks {
		leader.store.Tick()
		for leader.store.Step() {
		}
	}
	at := slices.IndexFunc(m.wire, func(m *raft_serverpb.RaftMessage) bool {
		return m.ToPeer.StoreId == follower.id && m.Message.MsgType == eraftpb.MessageType_MsgHeartbeat
	})
	require.NotEqual(t, -1, at)
	follower.store.Tick()
	require.NoError(t, follower.store.HandleRaftMessage(m.wire[at]))
	m.wire = nil
	settle := func() bool {
		for follower.store.Step() {
		}
		return canvasses(m.wire)
	}
	ticks := 0
	for ; !settle(); ticks++ {
		require.Less(t, ticks, 2*m.config.ElectionTicks, "it never stands for election")
		follower.store.Tick()
	}
	require.Equal(t, m.config.ElectionTicks, ticks)
}

// canvasses reports whether any replica requests votes.
func canvasses(wire []*raft_serverpb.RaftMessage) bool {
	return slices.ContainsFunc(wire, func(m *raft_serverpb.RaftMessage) bool {
		return m.Message.MsgType == eraftpb.MessageType_MsgRequestPreVote
	})
}

// slowClock notes the moments at which it is looked at, and is slow to tell the time now and
// then.
type slowClock struct {
	asked []time.Time
	every int
	pause time.Duration
}

func (c *slowClock) now() time.Time {
	if now := time.Now(); len(c.asked) == 0 || now != c.asked[len(c.asked)-1] {
		c.asked = append(c.asked, now)
		if len(c.asked)%c.every == 0 {
			time.Sleep(c.pause) //sleep: virtual time, in a synctest bubble
		}
	}
	return time.Now()
}

// A late tick is not made up for: two ticks are never closer than the interval.
// The store looks at the clock at every one of them, to keep its log small.
func TestTicksAreNeverCloserThanTheInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newManual(t, 1)
		m.config.LogGCInterval = m.config.TickInterval
		slow := &slowClock{every: 3, pause: m.config.TickInterval.Std() * 27 / 10}
		m.adjust = func(o *raftstore.Options) { o.Now = slow.now }
		m.start()
		slow.asked = nil
		ctx, cancel := context.WithTimeout(t.Context(), 60*m.config.TickInterval.Std())
		defer cancel()
		m.nodes[0].store.TickUntil(ctx)
		require.Greater(t, len(slow.asked), 20)
		for i, at := range slow.asked[1:] {
			require.GreaterOrEqual(t, at.Sub(slow.asked[i]), m.config.TickInterval.Std())
		}
	})
}
