package apply

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/raftstore/keys"
)

// crowd is many regions in one round. Each entry puts its own position into a row of its region.
type crowd struct {
	engine.Engine
	t        *testing.T
	round    *Round
	appliers []*Applier
	written  func(*engine.Batch) // after each batch; may be nil
}

func newCrowd(t *testing.T, regions int) *crowd {
	c := &crowd{t: t, Engine: memdb.New(memdb.Options{Limits: engine.Limits{BatchOps: 200}})}
	c.round = NewRound(c, func(Result) {})
	for id := range uint64(regions) {
		r := &metapb.Region{Id: id + 1, RegionEpoch: &metapb.RegionEpoch{Version: 3}}
		_, state := InitialState(r, 5, 5)
		c.appliers = append(c.appliers, NewApplier(r, state))
		c.put(c.appliers[id], 6, 0)
	}
	require.NoError(t, c.round.Write())
	return c
}

func (c *crowd) Write(b *engine.Batch) (uint64, error) {
	seq, err := c.Engine.Write(b)
	if c.written != nil {
		c.written(b)
	}
	return seq, err
}

func position(term, index, floor uint64) string { return fmt.Sprint(term, "/", index, "/", floor) }

func (c *crowd) put(a *Applier, term, floor uint64) {
	row := engine.Op{CF: engine.Raw, Key: strconv.AppendUint(nil, a.region.Id, 10), Value: []byte(position(term, a.index+1, max(floor, a.floor)))}
	data := AppendWrite(nil, &Command{Version: 3, Floor: floor, Ops: []engine.Op{row}})
	require.NoError(c.t, c.round.Apply(a, &Entries{Entries: []*eraftpb.Entry{{Index: a.index + 1, Term: term, Data: data}}}))
}

// requireExact checks that a store that started now would know the position of each region's data.
func (c *crowd) requireExact(appliers []*Applier) (Progress, int) {
	view := c.Snapshot()
	defer view.Close()
	progress, err := ReadProgress(view)
	require.NoError(c.t, err)
	outdated := 0
	for _, a := range appliers {
		value, _, err := view.Get(engine.Local, a.key)
		require.NoError(c.t, err)
		state, err := DecodeApplyState(value)
		require.NoError(c.t, err)
		if progress.Advance(a.region.Id, state) {
			outdated++
		}
		value, _, err = view.Get(engine.Raw, strconv.AppendUint(nil, a.region.Id, 10))
		require.NoError(c.t, err)
		require.Equal(c.t, string(value), position(state.CommitTerm, state.AppliedIndex, state.Floor), "region %d", a.region.Id)
	}
	return progress, outdated
}

// A crash may follow any batch. Some regions are seldom written, so that the slots of their
// rows are used again meanwhile.
func TestEveryBatchLeavesTheExactIndexes(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	c := newCrowd(t, 12)
	c.written = func(*engine.Batch) { c.requireExact(c.appliers) }
	for i := range 5 * progressRows {
		active := c.appliers[:6]
		if i%(2*progressRows) < 8 {
			active = c.appliers
		}
		for range 1 + rng.IntN(6) {
			a := active[rng.IntN(len(active))]
			c.put(a, a.term+uint64(rng.IntN(50)/49), (a.floor+1)*uint64(rng.IntN(50)/49))
		}
		require.NoError(t, c.round.Write())
	}
	require.NoError(t, c.round.Close())
	progress, _ := c.requireExact(c.appliers)
	require.Empty(t, progress)
}

func TestOutdatedStatesAreLimited(t *testing.T) {
	c := newCrowd(t, maxOutdated+500)
	for _, a := range c.appliers {
		c.put(a, 6, 0)
	}
	require.NoError(t, c.round.Write())
	_, outdated := c.requireExact(c.appliers)
	require.Positive(t, outdated)
	require.Less(t, outdated, maxOutdated)
}

func TestProgressBytes(t *testing.T) {
	c := newCrowd(t, 3)
	c.round.Worker = 2
	var local []string
	c.written = func(b *engine.Batch) {
		for _, op := range b.Ops() {
			if op.CF == engine.Local {
				local = append(local, fmt.Sprintf("%x=%x", op.Key, op.Value))
			}
		}
	}
	for _, batch := range [][]int{{0, 1, 1, 2}, {2, 0}, {0}} {
		for _, i := range batch {
			c.put(c.appliers[i], 6, 0)
		}
		require.NoError(t, c.round.Write())
	}
	require.Equal(t, strings.Fields(fmt.Sprintf(`
		030000000200=01010601020602030601
		030000000201=01030602010602
		%x=0108091204080510052806`, keys.ApplyStateKey(1))), local)

	for _, bad := range [][]byte{nil, {2}, {1, 1}, {1, 1, 6}, {1, 1, 6, 0}, {1, 1, 6, 0x80}} {
		require.ErrorAs(t, Progress{}.add(bad), new(*BadState), "%x", bad)
	}
}

// No row moves a state backwards.
func FuzzProgress(f *testing.F) {
	f.Add([]byte{1, 1, 6, 1, 2, 6, 2})
	f.Add([]byte{1, 1, 6, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1})
	f.Fuzz(func(t *testing.T, row []byte) {
		p := Progress{}
		_ = p.add(row) // what precedes an error must be sound too
		for at, index := range p {
			require.Greater(t, index, at.index)
		}
	})
}

func TestNoProgressRowsBeforeTheUpgrade(t *testing.T) {
	c := newCrowd(t, 3)
	c.round.MayShare = func() bool { return false }
	for _, a := range c.appliers {
		c.put(a, 6, 0)
	}
	require.NoError(t, c.round.Write())
	progress, _ := c.requireExact(c.appliers)
	require.Empty(t, progress)
}
