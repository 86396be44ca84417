package catalog

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
	"github.com/flotillakv/flotilla/scheduler/load"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// world is a real keeper and model of the cluster, with simulated stores. Nothing runs by itself:
// splits, merges, writes and jobs wait in a queue, from which a test takes them in any order.
type world struct {
	*env.Virtual
	t *testing.T

	disk   *flakyKV
	model  *cluster.Cluster
	keeper *Keeper
	end    func() // the term

	stores  [3]simulatedStore // each has a replica of every region
	regions []*metapb.Region  // in order; the scheduler knows them only from reports
	lastID  uint64
	raised  bool           // the floor is in force
	rows    map[string]int // the id of the keyspace whose client wrote each key, or byV1
	queue   []func()
	delayed []func() // requests that take much longer
}

const byV1 = -1

type simulatedStore struct {
	cut   bool // from the scheduler; it still serves
	index *keyspace.Index
	stamp keyspace.Stamp
	offer []byte
}

// flakyKV can lose the answer to a write of the catalog, and counts the bytes written.
type flakyKV struct {
	*storage.Memory
	loseAnswer bool
	written    int
}

func (kv *flakyKV) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	for _, op := range txn.Then {
		kv.written += len(op.Value)
	}
	revision, err := kv.Memory.Commit(ctx, txn)
	if kv.loseAnswer && txn.Then[0].Key == headPath {
		kv.loseAnswer = false
		return 0, context.DeadlineExceeded
	}
	return revision, err
}

func newWorld(t *testing.T, seed uint64) *world {
	w := newWorldBelowFloor(t, seed)
	w.raise()
	return w
}

// raise puts the floor in force, and lets the stores save the catalog.
func (w *world) raise() {
	require.NoError(w.t, w.model.RaiseLevel(w.t.Context(), feature.Floor))
	w.settle()
}

// newWorldBelowFloor returns an old cluster at level 0.
func newWorldBelowFloor(t *testing.T, seed uint64) *world {
	w := &world{Virtual: env.NewVirtual(time.Unix(1_800_000_000, 0), seed), t: t, end: func() {}, rows: make(map[string]int)}
	w.regions, w.disk = []*metapb.Region{w.newRegion(nil, nil, 1)}, &flakyKV{Memory: storage.NewMemory()}
	w.failOver()
	for i := range w.stores {
		w.heartbeat(i)
	}
	require.NoError(t, w.model.Bootstrap(t.Context(), w.descriptor(0), w.regions[0]))
	w.settle()
	return w
}

// Go implements env.Env.
func (w *world) Go(f func()) { w.queue = append(w.queue, f) }

func (w *world) newRegion(start, end []byte, version uint64) *metapb.Region {
	w.lastID += 10
	r := &metapb.Region{Id: w.lastID, StartKey: start, EndKey: end, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: version}}
	for store := uint64(1); store <= 3; store++ {
		r.Peers = append(r.Peers, &metapb.Peer{Id: r.Id + store, StoreId: store})
	}
	return r
}

func (w *world) failOver() {
	w.end()
	ctx, cancel := context.WithCancel(w.t.Context())
	log := slog.New(slog.DiscardHandler)
	var err error
	w.end = cancel
	w.model, err = cluster.Load(ctx, cluster.Options{
		ID: 1, MaxReplicas: 3, KV: w.disk, Issued: func(uint64) bool { return true }, Env: w, Logger: log,
		KeepsBound: func(bound []byte) string { return w.keeper.KeepsBound(bound) },
		Raising:    func(uint64) error { w.raised = true; return nil },
	})
	require.NoError(w.t, err)
	w.keeper, err = Open(ctx, Options{
		KV: w.disk, Cluster: w.model, Split: w.split, Work: w.work, Clock: w, Env: w, Logger: log,
		OlderMember: func(context.Context, uint64) string { return "" },
		Loads:       func() *load.Loads { return new(load.Loads) },
		Event:       func(context.Context, string, string) {},
	})
	require.NoError(w.t, err)
}

// restartWith starts a scheduler on another disk.
func (w *world) restartWith(items ...storage.Item) {
	w.disk = &flakyKV{Memory: storage.NewMemory()}
	for _, it := range items {
		require.NoError(w.t, storage.Replace(w.t.Context(), w.disk, storage.Put(it.Key, it.Value)))
	}
	w.Advance(time.Second)
	w.failOver()
}

func (w *world) loseScheduler() {
	w.restartWith(
		storage.Item{Key: storage.BootstrapPath, Value: storage.EncodeNumber(cluster.FirstRegionLost)},
		storage.Item{Key: storage.KindPath, Value: []byte(kind.Undecided)})
}

func (w *world) descriptor(i int) *metapb.Store {
	fields := kind.AppendLevel(kind.Append(nil, kind.Undecided), feature.Newest)
	if w.raised {
		fields = kind.AppendInForce(fields, feature.Floor)
	}
	return &metapb.Store{Id: uint64(i + 1), Address: fmt.Sprintf("store%d:1", i+1), XXX_unrecognized: fields}
}

func (w *world) heartbeat(i int) {
	if !w.stores[i].cut {
		require.NoError(w.t, w.model.PutStore(w.t.Context(), w.descriptor(i)))
	}
}

// poll is Sync without its wait.
func (w *world) poll(i int) {
	s, id := &w.stores[i], uint64(i+1)
	if w.heartbeat(i); s.cut || w.keeper.receive(w.t.Context(), keyspace.Report{Store: id, Stamp: s.stamp, Offer: s.offer}) != nil {
		return
	}
	u := w.keeper.updateFor(id)
	if s.offer = nil; u.Wanted {
		s.offer = s.index.Encode()
	}
	if u.Catalog != nil && w.raised {
		c, err := keyspace.Decode(u.Catalog)
		require.NoError(w.t, err)
		require.GreaterOrEqual(w.t, c.Revision, s.stamp.Revision)
		s.index, s.stamp = keyspace.NewIndex(c), keyspace.StampOf(c.Revision, u.Catalog)
	}
}

func (w *world) report(r *metapb.Region, size uint64) {
	if !w.model.AwaitsStores() {
		require.NoError(w.t, w.model.RegionHeartbeat(&pdpb.RegionHeartbeatRequest{Region: r, Leader: r.Peers[0], ApproximateSize: size}))
	}
}

func (w *world) regionOf(key []byte) *metapb.Region {
	bound := mvcc.EncodeKey(key)
	return w.regions[slices.IndexFunc(w.regions, func(r *metapb.Region) bool { return keyspace.Range{Start: r.StartKey, End: r.EndKey}.Contains(bound) })]
}

// inEpoch returns a command that has no effect once its region has split or merged.
func (w *world) inEpoch(r *metapb.Region, apply func(at int)) func() {
	return func() {
		if at := slices.IndexFunc(w.regions, func(x *metapb.Region) bool { return x.Id == r.Id }); at >= 0 {
			apply(at)
		}
	}
}

func (w *world) split(v *cluster.View, bounds [][]byte, _ time.Time) bool {
	for _, bound := range bounds {
		if r := v.RegionAt(bound); r != nil && len(w.queue) < 16 {
			w.Go(w.inEpoch(r.Meta, func(at int) {
				version := r.Meta.RegionEpoch.Version + 1
				w.regions = slices.Replace(w.regions, at, at+1, w.newRegion(r.Meta.StartKey, bound, version), w.newRegion(bound, r.Meta.EndKey, version))
			}))
		}
	}
	return true
}

// merge reports whether the scheduler lets the regions that meet at a bound merge, and begins that.
func (w *world) merge(bound []byte) bool {
	v := w.model.View()
	left, right := v.RegionBefore(bound), v.RegionAt(bound)
	if left == nil || right == nil || !bytes.Equal(right.Meta.StartKey, bound) {
		return false
	}
	if _, err := operator.NewMerge(v, left, right, nil); err != nil {
		return false
	}
	w.delayed = append(w.delayed, w.inEpoch(left.Meta, func(at int) {
		if w.regions[at+1].Id == right.ID() {
			version := max(left.Meta.RegionEpoch.Version, right.Meta.RegionEpoch.Version) + 1
			w.regions = slices.Replace(w.regions, at, at+2, w.newRegion(left.Meta.StartKey, right.Meta.EndKey, version))
		}
	}))
	return true
}

// work runs a job. Each deletion arrives a second time, much later.
func (w *world) work(ctx context.Context, j *lifecycle.Job) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for _, keys := range j.Ranges {
		for _, key := range slices.Sorted(maps.Keys(w.rows)) {
			if j.Action != lifecycle.Erase && keys.Contains([]byte(key)) {
				return &lifecycle.NotEmpty{Key: []byte(key)}
			}
		}
		for _, r := range w.regions {
			if j.Action == lifecycle.Erase && (keyspace.Range{Start: r.StartKey, End: r.EndKey}).Overlaps(keyspace.Range{Start: mvcc.EncodeKey(keys.Start), End: mvcc.EncodeKey(keys.End)}) {
				erase := w.inEpoch(r, func(int) {
					maps.DeleteFunc(w.rows, func(key string, _ int) bool { return keys.Contains([]byte(key)) && w.regionOf([]byte(key)) == r })
				})
				erase()
				w.delayed = append(w.delayed, erase)
			}
		}
	}
	return nil
}

// runOne takes a random command out of a queue.
func (w *world) runOne(queue *[]func()) {
	if len(*queue) > 0 {
		i := w.Rand().IntN(len(*queue))
		f := (*queue)[i]
		*queue = slices.Delete(*queue, i, i+1)
		f()
	}
}

// settle lets a minute pass in which nothing new is delayed.
func (w *world) settle() {
	for range 60 {
		w.Advance(time.Second)
		for i := range w.stores {
			w.poll(i)
		}
		for _, r := range w.regions {
			w.report(r, 0)
		}
		require.NoError(w.t, w.keeper.step())
		for len(w.queue) > 0 {
			w.runOne(&w.queue)
		}
	}
}

func (w *world) begin(s Spec) (uint32, error) {
	return w.keeper.begin(w.t.Context(), s.Name, func(c *keyspace.Catalog) error { return w.keeper.create(c, s) })
}

func (w *world) mustBegin(name, prefix string) uint32 {
	id, err := w.begin(Spec{Name: name, Prefix: []byte(prefix)})
	require.NoError(w.t, err)
	return id
}

func (w *world) create(name, prefix string) uint32 {
	id := w.mustBegin(name, prefix)
	w.settle()
	require.Equal(w.t, keyspace.Enabled, w.index().WithID(id).State, w.keeper.Waits(id))
	return id
}

func (w *world) index() *keyspace.Index {
	x, err := w.keeper.Index()
	require.NoError(w.t, err)
	return x
}
