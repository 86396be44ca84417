package heat

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// keySpace is a list of regions over keys that are numbers after a common prefix.
type keySpace struct {
	prefix string
	starts []uint32 // the first is 0
	ids    []uint64
	lastID uint64
	empty  []uint64 // ids
}

// spacing is the number of keys in each of the first regions.
const spacing = 1000

// newKeySpace returns regions with the ids 1 to n.
func newKeySpace(n int) *keySpace {
	k := &keySpace{lastID: uint64(n)}
	for i := range n {
		k.starts, k.ids = append(k.starts, uint32(i*spacing)), append(k.ids, uint64(i+1))
	}
	return k
}

func (k *keySpace) key(n uint32) []byte {
	if n == 0 {
		return nil
	}
	return binary.BigEndian.AppendUint32([]byte(k.prefix), n)
}

// find returns the place of the region that holds a key.
func (k *keySpace) find(key uint32) int {
	i, found := slices.BinarySearch(k.starts, key)
	if !found {
		i--
	}
	return i
}

// split makes a key the start of a region. The right part keeps the id.
func (k *keySpace) split(key uint32) {
	if i := k.find(key); k.starts[i] != key {
		k.lastID++
		k.starts, k.ids = slices.Insert(k.starts, i+1, key), slices.Insert(k.ids, i, k.lastID)
	}
}

// merge joins the region at a place to the one before it.
func (k *keySpace) merge(i int) {
	k.starts, k.ids = slices.Delete(k.starts, i, i+1), slices.Delete(k.ids, i, i+1)
}

func (k *keySpace) view(t testing.TB, without ...uint64) *cluster.View {
	var regions []*cluster.Region
	for i, id := range k.ids {
		meta := &metapb.Region{
			Id: id, StartKey: k.key(k.starts[i]), RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: 1}, Peers: []*metapb.Peer{{Id: id, StoreId: 1}},
		}
		if i+1 < len(k.ids) {
			meta.EndKey = k.key(k.starts[i+1])
		}
		if !slices.Contains(without, id) {
			r := &cluster.Region{Meta: meta}
			if slices.Contains(k.empty, id) {
				r.ApproximateSize = 1
			}
			regions = append(regions, r)
		}
	}
	v, err := cluster.NewView(time.Time{}, 1, nil, regions...)
	require.NoError(t, err)
	return v
}

func reads(region uint64, rate float32) Traffic { return Traffic{region, Rates{Reads: rate}} }

func readsOf(steps int) Query { return Query{Measures: []Measure{Reads}, Steps: steps} }

func sum(rates []float64) (total float64) {
	for _, r := range rates {
		total += r
	}
	return total
}

func TestHeatFollowsSplitsAndMerges(t *testing.T) {
	k, m := newKeySpace(3), New(8)
	m.Record(0, k.view(t), []Traffic{reads(2, 15), reads(3, 4), reads(2, 5), reads(99, 1)}, true)
	require.Equal(t, [][]float64{{0, 20, 4}}, m.Draw(k.view(t), readsOf(1)).Columns)

	k.split(1500)
	require.Equal(t, [][]float64{{0, 10, 10, 4}}, m.Draw(k.view(t), readsOf(1)).Columns, "before the next step")
	m.Record(1, k.view(t), []Traffic{reads(2, 8)}, true) // some of it was before the split
	m.Record(2, k.view(t), []Traffic{reads(2, 8)}, true)
	require.Equal(t, [][]float64{{0, 10, 10, 4}, {0, 4, 4, 0}, {0, 0, 8, 0}}, m.Draw(k.view(t), readsOf(3)).Columns)

	k.merge(3)
	m.Record(3, k.view(t), nil, true)
	require.Equal(t, [][]float64{{0, 10, 14}, {0, 4, 4}, {0, 0, 8}, {0, 0, 0}}, m.Draw(k.view(t), readsOf(4)).Columns)
}

func TestAHoleLosesNoBoundary(t *testing.T) {
	k, m := newKeySpace(3), New(8)
	m.Record(0, k.view(t), []Traffic{reads(1, 6), reads(2, 20)}, true)
	m.Record(1, k.view(t, 2), nil, true)
	require.Equal(t, admin.HeatRow{Start: "000003E8"}, m.Draw(k.view(t, 2), readsOf(1)).Rows[1])
	require.Equal(t, [][]float64{{6, 20, 0}}, m.Draw(k.view(t), readsOf(1)).Columns)
	require.Equal(t, [][]float64{{26}}, m.Draw(k.view(t, 1, 2, 3), readsOf(1)).Columns, "no region is known")
}

func TestStepsWithoutDataAreGaps(t *testing.T) {
	v, m := newKeySpace(1).view(t), New(4)
	require.Equal(t, [][]float64{nil, nil}, m.Draw(v, readsOf(2)).Columns)
	for step := range int64(4) {
		m.Record(step, v, []Traffic{reads(1, 1)}, true)
	}
	m.Record(4, v, []Traffic{reads(1, 2)}, false)
	m.Record(6, v, nil, true) // the clock has skipped a step
	q := readsOf(4)
	q.FirstStep = 3
	require.Equal(t, [][]float64{{1}, nil, nil, {0}}, m.Draw(v, q).Columns)
}

// Whatever happens to the regions, a column keeps its total, and has heat where its key was read.
func TestHeatStaysAtItsKey(t *testing.T) {
	const steps = 30
	for seed := range uint64(8) {
		rng, k, m := rand.New(rand.NewPCG(seed, 0)), newKeySpace(40), New(steps)
		m.Record(0, k.view(t), nil, false)
		var read []uint32
		for step := range int64(steps) {
			read = append(read, rng.Uint32N(40*spacing))
			region := k.ids[k.find(read[step])]
			for range rng.IntN(3) {
				if i := 1 + rng.IntN(len(k.ids)-1); k.ids[i] != region { // a merged region reports no more
					k.merge(i)
				}
				k.split(rng.Uint32N(40 * spacing))
			}
			m.Record(step, k.view(t), []Traffic{reads(region, 100)}, true)
			for i, column := range m.Draw(k.view(t), readsOf(int(step)+1)).Columns {
				require.InDelta(t, 100, sum(column), 1, "seed %d", seed)
				require.Positive(t, column[k.find(read[i])], "seed %d, step %d of %d", seed, i, step)
			}
		}
	}
}

func TestOneHotRegionAmongTenThousandHasItsOwnRow(t *testing.T) {
	const regions, hot = 10_000, 7777
	k, m, rng := newKeySpace(regions), New(2), rand.New(rand.NewPCG(1, 0))
	k.prefix = strings.Repeat("k", 300) // no row can be told by its key
	v, total := k.view(t), 20.0
	traffic := []Traffic{reads(hot, 20)}
	for _, id := range k.ids {
		rate := 1 + rng.Float32()
		traffic, total = append(traffic, Traffic{id, Rates{rate, rng.Float32(), rng.Float32(), rng.Float32()}}), total+float64(rate)
	}
	m.Record(0, v, traffic, true)
	require.LessOrEqual(t, cap(m.column(0).spans), maxSpans)

	heat, counted := m.Draw(v, readsOf(1)), 0
	require.Len(t, heat.Rows, evenRows+2, "only the hot region stands out")
	require.InEpsilon(t, total, sum(heat.Columns[0]), 0.005)
	for _, row := range heat.Rows {
		require.EqualValues(t, counted+1, row.Region)
		counted += row.Regions
	}
	require.Equal(t, regions, counted)
	at := slices.IndexFunc(heat.Rows, func(r admin.HeatRow) bool { return r.Region == hot })
	require.Equal(t, admin.HeatRow{Start: strings.Repeat("6B", maxKeyBytes), Cut: true, Region: hot, Regions: 1}, heat.Rows[at])
	require.InDelta(t, 22, heat.Columns[0][at], 2)
}

func TestAMapHasAtMost256Rows(t *testing.T) {
	k, m := newKeySpace(2000), New(1)
	var traffic []Traffic
	for id := uint64(3); id < 2000; id += 5 {
		traffic = append(traffic, reads(id, float32(id)))
	}
	m.Record(0, k.view(t), traffic, true)
	rows := m.Draw(k.view(t), readsOf(1)).Rows
	require.LessOrEqual(t, len(rows), 256)
	require.Contains(t, rows, admin.HeatRow{Start: showKey(k.key(1997 * spacing)), Region: 1998, Regions: 1})
}

func TestZoom(t *testing.T) {
	k, m := newKeySpace(5), New(1)
	m.Record(0, k.view(t), []Traffic{reads(1, 1), reads(2, 2), {3, Rates{Reads: 3, Writes: 10}}, reads(5, 5)}, true)
	k.split(500)
	for _, c := range []struct {
		q    Query
		want []float64
		end  string
	}{
		{Query{Start: k.key(1001), End: k.key(3000)}, []float64{2, 13}, "00000BB8"},
		{Query{Start: k.key(500), End: k.key(501)}, []float64{0.5}, "000003E8"},
		{Query{Start: k.key(2000), Regions: 2}, []float64{13, 0}, "00000FA0"},
		{Query{Start: k.key(9000), Regions: 1 << 30}, []float64{5}, ""},
	} {
		c.q.Measures, c.q.Steps = []Measure{Reads, Writes}, 1
		heat := m.Draw(k.view(t), c.q)
		require.Equal(t, c.want, heat.Columns[0])
		require.Equal(t, c.end, heat.End)
	}
}

func TestRound(t *testing.T) {
	for x, want := range map[float64]float64{0: 0, 0.1: 0.1, 0.00123456: 0.00123, 19.96: 20, 123456789: 123000000} {
		require.Equal(t, want, Round(x))
	}
}

func TestUnusedRegionsGetNoRows(t *testing.T) {
	k, m := newKeySpace(6), New(1)
	k.empty = []uint64{1, 2, 4, 6}
	m.Record(0, k.view(t), []Traffic{{2, Rates{Writes: 2}}, reads(4, 0.1), reads(5, 7)}, true)
	regionsOf := func(heat *admin.Heat) (ids []uint64) {
		for _, row := range heat.Rows {
			ids = append(ids, row.Region)
		}
		return ids
	}

	q := readsOf(1)
	require.Len(t, m.Draw(k.view(t), q).Rows, 6)

	q.SkipUnused = true
	heat := m.Draw(k.view(t), q)
	require.Equal(t, []uint64{2, 3, 5}, regionsOf(heat), "an empty region stays if it is busy in any way")
	require.Equal(t, [][]float64{{0, 0, 7}}, heat.Columns)
	require.Equal(t, 3, heat.Unused)

	q.Start, q.Regions = k.key(2*spacing), 2
	require.Equal(t, []uint64{3, 5}, regionsOf(m.Draw(k.view(t), q)), "a zoom counts the regions that it shows")

	q.Start = k.key(5 * spacing)
	require.Empty(t, m.Draw(k.view(t), q).Rows)
}
