package host

import (
	"slices"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// reopen returns the disks as a restarted store finds them.
func reopen(t *testing.T, old *host) *host {
	if old.disk.DB != nil {
		require.NoError(t, old.disk.Close())
	}
	h := &host{options: old.options}
	require.NoError(t, h.openDisks())
	t.Cleanup(func() { assert.NoError(t, h.disk.Close()) })
	return h
}

func put(cf engine.CF, key string) engine.Op {
	return engine.Op{CF: cf, Key: []byte(key), Value: []byte(key)}
}

func TestTheEngineKeepsOnlyWhatWasSynced(t *testing.T) {
	h := reopen(t, &host{options: options{dir: t.TempDir(), noSync: true}})
	kept := []engine.Op{put(engine.Raw, "a"), put(engine.Lock, "d")}
	record := machine.Replica{RegionID: 1, PeerID: 2, Applied: machine.Origin}
	h.engine.Write(machine.Batch{Ops: []engine.Op{kept[0], put(engine.Raw, "b"), kept[1], put(engine.Write, "d")}})
	h.engine.Write(machine.Batch{
		Clear: &metapb.Region{EndKey: []byte("c")}, Ops: []engine.Op{kept[0], {CF: engine.Write, Key: []byte("d"), Delete: true}},
		Replicas: []machine.Replica{record},
	})
	h.engine.Sync()
	h.engine.Write(machine.Batch{Ops: []engine.Op{put(engine.Raw, "lost")}})

	view := reopen(t, h).engine.View()
	assert.Equal(t, kept, slices.Collect(view.Rows(&metapb.Region{})))
	assert.Equal(t, record, view.Replica(1))
}

func TestEveryChangeOfALogIsDurable(t *testing.T) {
	h := reopen(t, &host{options: options{dir: t.TempDir(), noSync: true}})
	write := func(w machine.LogWrite) func() { return func() { h.logs.Write(1, w) } }
	for i, change := range []func(){
		write(machine.LogWrite{Begin: true, Entries: []*eraftpb.Entry{{Index: 6, Term: 6}, {Index: 7, Term: 6}, {Index: 8, Term: 6}}}),
		write(machine.LogWrite{HardState: &eraftpb.HardState{Term: 7, Vote: 3}}),
		write(machine.LogWrite{Entries: []*eraftpb.Entry{{Index: 7, Term: 7, Data: []byte{0xff}}}}),
		func() { h.logs.Compact(1, 6) },
		write(machine.LogWrite{Snapshot: &eraftpb.Snapshot{Data: []byte("rows"), Metadata: &eraftpb.SnapshotMetadata{Index: 20, Term: 7}}}),
		func() { h.logs.Delete(1) },
	} {
		change()
		want := h.logs.Read(1)
		h = reopen(t, h)
		assert.Equal(t, want, h.logs.Read(1), "change %d", i)
	}
}
