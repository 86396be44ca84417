package raftstore_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"
)

// ping passes the time of n pings. The responses of the late stores reach store 1 after the delay.
func (m *manual) ping(n int, delay time.Duration, late map[uint64]bool) {
	var held []*raft_serverpb.RaftMessage
	m.lost = func(r *raft_serverpb.RaftMessage) bool {
		hold := r.RegionId == 0 && r.Message.MsgType == eraftpb.MessageType_MsgHeartbeatResponse &&
			r.ToPeer.StoreId == 1 && late[r.FromPeer.StoreId]
		if hold {
			held = append(held, r)
		}
		return hold
	}

	for range n * m.config.HeartbeatTicks {
		m.tick(1)
		m.now = m.now.Add(delay)
		for _, r := range held {
			require.NoError(m.t, m.nodes[0].store.HandleRaftMessage(r))
		}
		held = nil
	}
	m.lost = nil
}

func TestEntriesInFlightGrowWithTheDistanceOfTheQuorum(t *testing.T) {
	const trip = 30 * time.Millisecond
	third, both := map[uint64]bool{3: true}, map[uint64]bool{2: true, 3: true}
	for _, c := range []struct {
		name    string
		pings   func(*manual)
		entries uint64
	}{
		{"near", func(m *manual) { m.ping(2, time.Millisecond, both) }, 2},
		{"distant", func(m *manual) { m.ping(2, trip, both) }, 60},
		{"very distant", func(m *manual) { m.ping(2, time.Second, both) }, 128},
		{"one follower is near", func(m *manual) { m.ping(2, trip, third) }, 2},
		{"the near follower is down", func(m *manual) {
			m.cut[2] = true
			m.ping(10, trip, third)
		}, 60},
		{"busy: most pings are late", func(m *manual) {
			for range 3 {
				m.ping(1, 0, nil)
				m.ping(80, trip, both)
			}
		}, 2},
		{"the links have become slow", func(m *manual) {
			m.ping(1, 0, nil)
			m.ping(201, trip, both)
		}, 60},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newManual(t, 3).boot()
			c.pings(m)

			leader := m.nodes[0]
			before := leader.status().Last
			m.nodes[1].hangs, m.nodes[2].hangs = true, true
			for range 150 {
				leader.submit(put("k", "v"))
				m.run()
			}
			require.Equal(t, c.entries, leader.status().Last-before)
		})
	}
}
