package raftstore_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore"
)

type messageCounts map[eraftpb.MessageType]int

// bootCounting returns three stores with the default timing, and counts their region's messages.
func bootCounting(t *testing.T) (*manual, messageCounts) {
	m, counts := newManual(t, 3), messageCounts{}
	m.config = raftstore.DefaultConfig()
	m.boot().tick(4)
	m.onWire = func(message *raft_serverpb.RaftMessage) {
		if message.RegionId != 0 {
			counts[message.Message.MsgType]++
		}
	}
	return m, counts
}

// writeEvery makes twenty writes with so many ticks after each. The leader must keep its lease.
func (m *manual) writeEvery(ticks int) {
	for range 20 {
		m.nodes[0].submit(put("k", "v"))
		m.run()
		m.tick(ticks)

		leased, _ := m.nodes[0].store.Leased(1)
		require.NotNil(m.t, leased)
	}
}

func TestAWriteTakesFourMessagesAndReplacesAHeartbeat(t *testing.T) {
	m, counts := bootCounting(t)
	m.writeEvery(m.config.HeartbeatTicks)
	require.Equal(t, messageCounts{eraftpb.MessageType_MsgAppend: 40, eraftpb.MessageType_MsgAppendResponse: 40}, counts)

	m.tick(1)
	require.Equal(t, 2, counts[eraftpb.MessageType_MsgHeartbeat], "the heartbeats resume")
	require.Equal(t, m.nodes[0].status().Applied, m.nodes[1].status().Applied)
}

func TestHeartbeatsKeepTheirScheduleUnlessAllAcknowledge(t *testing.T) {
	for name, fault := range map[string]func(*manual){
		"a follower is cut off":     func(m *manual) { m.cut[3] = true },
		"the followers' disks hang": func(m *manual) { m.nodes[1].hangs, m.nodes[2].hangs = true, true },
	} {
		t.Run(name, func(t *testing.T) {
			m, counts := bootCounting(t)
			fault(m)
			m.writeEvery(m.config.HeartbeatTicks)
			require.Equal(t, 40, counts[eraftpb.MessageType_MsgHeartbeat])
		})
	}
}
