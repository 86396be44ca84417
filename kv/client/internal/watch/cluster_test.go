package watch

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
	"github.com/flotillakv/flotilla/kv/client/internal/changes"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
)

// The fake cluster has the keys a to l.
const (
	firstKey, keyCount = 'a', 12
	storeCount         = 5
	fakeID             = 77
	second             = 1000 << base.LogicalBits
)

var errDown = errors.New("the process is down")

// version is a committed change. erased is the time of the range deletion that has removed it, or 0.
type version struct {
	start, commit, erased uint64
	deletes               bool
}

// fake is a cluster in a simulated world.
type fake struct {
	cache.Locator // only Region is called

	t     *testing.T
	world *env.Coroutines
	rand  *rand.Rand

	last, safePoint uint64
	versions        [keyCount][]*version
	deletedAt       [keyCount]uint64
	locks           []*kvrpcpb.LockInfo // in the order of keys; a lock with a time to live is alive

	regions  []*metapb.Region      // the first peer leads
	down     [storeCount + 1]error // by store; the scheduler is 0
	frozen   [storeCount + 1]bool
	transfer time.Duration // of a response

	opened          []uint64 // the stores of all streams
	needed, lookups int
}

func newFake(t *testing.T, seed uint64) *fake {
	world := env.NewCoroutines(time.Unix(1e9, 0), seed)
	f := &fake{t: t, world: world, rand: world.Rand()}
	f.regions = []*metapb.Region{f.region(nil, []byte("g"), 1, 2), f.region([]byte("g"), nil, 3, 2)}
	return f
}

func keyOf(i int) []byte { return []byte{byte(firstKey + i)} }

func within(key, start, end []byte) bool {
	return string(key) >= string(start) && changes.Before(key, end)
}

func (f *fake) sleep(d time.Duration) { _ = f.world.Sleep(context.Background(), d) }

func (f *fake) timestamp() uint64 {
	f.last = max(f.last+1, uint64(f.world.Now().UnixMilli())<<base.LogicalBits)
	return f.last
}

func (f *fake) region(start, end []byte, stores ...int) *metapb.Region {
	r := &metapb.Region{Id: f.timestamp(), StartKey: start, EndKey: end, RegionEpoch: &metapb.RegionEpoch{Version: f.timestamp()}}
	for _, store := range stores {
		r.Peers = append(r.Peers, &metapb.Peer{Id: uint64(store), StoreId: uint64(store)})
	}
	return r
}

// rearrange stands for any number of splits, merges and moves.
func (f *fake) rearrange() {
	f.regions = nil
	var start []byte
	for i := 0; i < keyCount; {
		var end []byte
		if i += 1 + f.rand.IntN(5); i < keyCount {
			end = keyOf(i)
		}
		stores := f.rand.Perm(storeCount)
		f.regions, start = append(f.regions, f.region(start, end, stores[0]+1, stores[1]+1)), end
	}
}

// commit writes some keys in two transactions with the same commit time.
func (f *fake) commit() {
	starts := []uint64{f.timestamp(), f.timestamp()}
	commit := f.timestamp()
	for _, k := range f.rand.Perm(keyCount)[:1+f.rand.IntN(5)] {
		f.versions[k] = append(f.versions[k], &version{start: starts[f.rand.IntN(2)], commit: commit, deletes: f.rand.IntN(5) == 0})
	}
}

// deleteRange removes a key with its past, and resets its neighbour too.
func (f *fake) deleteRange() {
	k, now := f.rand.IntN(keyCount-1), f.timestamp()
	f.deletedAt[k], f.deletedAt[k+1] = now, now
	for _, v := range f.versions[k] {
		if v.erased == 0 {
			v.erased = now
		}
	}
}

// read returns what a read of a key at a time finds if it is made at another time, or nil.
func (f *fake) read(k int, at, made uint64) *version {
	for _, v := range slices.Backward(f.versions[k]) {
		if v.commit <= at {
			if v.deletes || v.erased != 0 && v.erased <= made {
				break
			}
			return v
		}
	}
	return nil
}

func (f *fake) regionOf(key []byte) *metapb.Region {
	return f.regions[slices.IndexFunc(f.regions, func(r *metapb.Region) bool { return changes.Before(key, r.EndKey) })]
}

func (f *fake) Region(_ context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	f.lookups++
	r := f.regionOf(key)
	f.sleep(time.Millisecond)
	return r, r.Peers[0], f.down[0]
}

func (f *fake) Now(context.Context) (uint64, error)       { return f.timestamp(), nil }
func (f *fake) SafePoint(context.Context) (uint64, error) { return f.safePoint, nil }

func (f *fake) Locks(_ context.Context, start, end []byte, upTo uint64) (page []*kvrpcpb.LockInfo, next []byte, _ error) {
	for _, l := range f.locks {
		if within(l.Key, start, end) && l.LockVersion <= upTo {
			if page = append(page, l); len(page) == 50 {
				return page, base.NextKey(l.Key), nil
			}
		}
	}
	return page, nil, nil
}

func (f *fake) Resolve(_ context.Context, held []*kvrpcpb.LockInfo) (alive bool, _ error) {
	if held[0].LockTtl > 0 {
		f.sleep(time.Duration(held[0].LockTtl) * time.Millisecond)
		return true, nil
	}
	f.sleep(5 * time.Millisecond)
	f.locks = slices.DeleteFunc(f.locks, func(l *kvrpcpb.LockInfo) bool { return slices.Contains(held, l) })
	return false, nil
}

// background runs a task beside the next watch.
func (f *fake) background(pause time.Duration, times int, task func()) {
	f.world.Go(func() {
		for range times {
			f.sleep(pause)
			task()
		}
	})
}

// watch runs a watch for at most limit, and checks that it leaves no task behind.
func (f *fake) watch(o changes.Options, limit time.Duration, yield func(changes.Event) bool) (err error) {
	defer f.world.Close()
	require.NoError(f.t, f.world.Run(func() {
		ctx, cancel := env.WithTimeout(context.Background(), f.world, limit)
		defer cancel()
		err = Run(ctx, Config{
			Options: o, Budget: time.Minute, Cluster: f, Keys: new(scope.Keys), Regions: cache.New(f, 0, f.world),
			IsFinal: func(error) bool { return false }, Env: f.world, Logger: slog.New(slog.DiscardHandler),
		}, func(e changes.Event, cluster uint64) bool {
			if cluster != fakeID {
				f.t.Errorf("an event of cluster %d", cluster)
			}
			return yield(e)
		})
		f.sleep(time.Minute)
		if n := f.world.Len(); n > 2 { // this one, and the time-out
			f.t.Errorf("%d tasks remain", n)
		}
	}))
	return err
}
