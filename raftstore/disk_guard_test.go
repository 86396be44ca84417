package raftstore_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A store whose disk is almost full refuses what would fill it, and nothing else;
// a follower whose disk is fuller still does not hold the others up, and catches up
// when there is room.
func TestAnAlmostFullDiskRefusesWrites(t *testing.T) {
	m := newManual(t, 3)
	m.config.DiskReserve = 1000
	free := map[uint64]uint64{1: 5000, 2: 5000, 3: 5000}
	var sick error
	m.adjust = func(o *raftstore.Options) {
		id := o.StoreID
		o.FreeSpace = func() (uint64, error) { return free[id], sick }
	}
	m.boot()
	second := int(1e9 / m.config.TickInterval.Std())
	w := m.nodes[0].submit(put("k", "v"))
	m.run()
	require.Equal(t, answer{given: true}, *w)

	free[1] = 999
	m.tick(1) // the store checks its disk, and has not handed over its leader yet
	w = m.nodes[0].submit(put("k", "w"))
	m.run()
	require.Equal(t, answer{given: true, err: &region.DiskFull{Store: 1}}, *w)
	w = m.nodes[0].submit(needed("k", "w"))
	m.run()
	require.Equal(t, answer{given: true}, *w, "others wait for it")
	shown := false
	m.nodes[0].store.SubmitRead(firstRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
		require.NoError(t, err)
		view.Close()
		shown = true
	})
	m.run()
	require.True(t, shown, "reads go on")
	w = m.nodes[0].submit(&raftstore.Write{Ops: []engine.Op{{CF: engine.Raw, Key: []byte("k"), Delete: true}}})
	m.run()
	require.Equal(t, answer{given: true}, *w, "what makes room is taken")
	moved := errors.New("no answer")
	m.nodes[0].store.SubmitAdmin(firstRef, &raft_cmdpb.AdminRequest{
		CmdType:        raft_cmdpb.AdminCmdType_TransferLeader,
		TransferLeader: &raft_cmdpb.TransferLeaderRequest{Peer: &metapb.Peer{Id: 102, StoreId: 2}},
	}, func(_ *raft_cmdpb.AdminResponse, err error) { moved = err })
	m.tick(2)
	require.NoError(t, moved)
	require.True(t, m.nodes[1].status().Leads, "leaders can leave")

	// The store is not asked to take more than it can.
	free[1] = 399
	m.tick(second)
	before := m.nodes[0].status().Last
	w = m.nodes[1].submit(put("k", "x"))
	m.run()
	require.Equal(t, answer{given: true}, *w)
	m.tick(10)
	require.Equal(t, before, m.nodes[0].status().Last)
	require.False(t, m.nodes[0].status().Leads)

	// Not to know is no reason to change anything.
	free[1], sick = 5000, errors.New("disk does not answer")
	m.tick(2 * second)
	require.Equal(t, before, m.nodes[0].status().Last)
	sick = nil
	m.tick(2 * second)
	require.Equal(t, m.nodes[1].status().Applied, m.nodes[0].status().Applied)
	w = m.nodes[1].submit(put("k", "y"))
	m.run()
	require.Equal(t, answer{given: true}, *w)
}

func needed(key, value string) *raftstore.Write {
	w := put(key, value)
	w.Needed = true
	return w
}

// When the disks of any majority are almost full, writes are rejected. Needed writes are
// rejected only when the disks are fuller still, and deletions continue.
func TestAMajorityOfFullDisks(t *testing.T) {
	for name, full := range map[string][]uint64{"all": {1, 2, 3}, "the followers'": {2, 3}} {
		t.Run(name, func(t *testing.T) {
			m := newManual(t, 3)
			m.config.DiskReserve = 1000
			free := map[uint64]uint64{1: 5000, 2: 5000, 3: 5000}
			m.adjust = func(o *raftstore.Options) {
				id := o.StoreID
				o.FreeSpace = func() (uint64, error) { return free[id], nil }
			}
			m.boot()
			fill := func(left uint64) {
				for _, id := range full {
					free[id] = left
				}
				m.tick(int(time.Second / m.config.TickInterval.Std()))
			}
			submit := func(w *raftstore.Write) error {
				write := m.nodes[0].submit(w)
				m.tick(3000) // a minute
				require.True(t, write.given)
				return write.err
			}
			fill(999)
			require.ErrorAs(t, submit(put("k", "v")), new(*region.DiskFull))
			require.NoError(t, submit(needed("k", "v")))
			fill(399)
			require.ErrorAs(t, submit(needed("k", "w")), new(*region.DiskFull))
			deletion := &raftstore.Write{Ops: []engine.Op{{CF: engine.Raw, Key: []byte("k"), Delete: true}}}
			require.NoError(t, submit(deletion))
			fill(99)
			require.ErrorAs(t, submit(deletion), new(*region.DiskFull))
			change := m.nodes[0].admin(changePeer(removePeer, 103, 3))
			m.tick(3000)
			require.True(t, change.given, "changes of members are taken")
		})
	}
}
