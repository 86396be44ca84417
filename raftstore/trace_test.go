package raftstore_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/raftstore"
)

func newTrace(t *testing.T) *phase.Trace {
	arrival, trace := phase.Arrive(), &phase.Trace{Context: t.Context()}
	trace.Begin(&arrival)
	return trace
}

// phaseOf returns the name of the phase whose time is growing.
func phaseOf(trace *phase.Trace) string {
	before, _ := trace.Read()
	for {
		after, _ := trace.Read()
		for p := range after {
			if after[p] != before[p] {
				return phase.Names[p]
			}
		}
	}
}

func TestAWriteIsInThePhaseThatHoldsIt(t *testing.T) {
	m, e := bootIndebted(t)
	leader := m.nodes[0]
	e.debt = 1
	m.tick(1)
	leader.submit(put("long", strings.Repeat("v", 2<<20)))
	w := put("k", "v")
	w.Trace = newTrace(t)
	a := leader.submit(w)
	m.run()
	require.Equal(t, "throttle", phaseOf(w.Trace))

	e.debt, m.nodes[1].hangs, m.nodes[2].hangs = 0, true, true
	m.tick(1)
	require.Equal(t, "raft", phaseOf(w.Trace))

	leader.lags, m.nodes[1].hangs = true, false
	m.run()
	require.Equal(t, "apply", phaseOf(w.Trace))
	require.False(t, a.given)

	leader.lags = false
	m.run()
	require.Equal(t, answer{given: true}, *a)
	require.Equal(t, "worker", phaseOf(w.Trace), "until its caller runs again")
}

func TestAReadIsInThePhaseThatHoldsIt(t *testing.T) {
	m := newManual(t, 3).boot()
	m.tick(2)
	leader, views := m.nodes[0], 0
	read := func(n *manualNode, replica bool) *phase.Trace {
		trace, ref := newTrace(t), firstRef
		ref.Replica = replica
		n.store.SubmitRead(ref, raftstore.Read{Trace: trace}, func(view *raftstore.Snapshot, err error) {
			require.NoError(t, err)
			view.Close()
			views++
		})
		return trace
	}
	require.Equal(t, "execute", phaseOf(read(leader, false)), "a read by lease does not wait")

	onFollower := read(m.nodes[1], true)
	require.Equal(t, "read-index", phaseOf(onFollower))
	m.run()
	require.Equal(t, "worker", phaseOf(onFollower))

	leader.lags = true
	leader.submit(put("k", "v"))
	m.run()
	behind := read(leader, false)
	m.run()
	require.Equal(t, "apply", phaseOf(behind))
	leader.lags = false
	m.run()
	require.Equal(t, 3, views)
}

func TestTheStatusOfOneRegion(t *testing.T) {
	n := newManual(t, 3).boot().nodes[1]
	status, found := n.store.RegionStatus(firstRef.Region)
	require.True(t, found)
	require.Equal(t, n.status(), status)
	_, found = n.store.RegionStatus(999)
	require.False(t, found)
}
