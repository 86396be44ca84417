package closedtime

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// pulls is the state of a store as a holder of replicas.
type pulls struct {
	wanted  atomic.Bool // there was demand since the last pull
	running atomic.Bool // a task runs pullWhileWanted

	starting sync.Mutex
	sources  map[uint64]*source // by store; guarded by starting

	mu    sync.RWMutex
	pairs map[uint64]*pairs // by region

	whole atomic.Pointer[summary] // of all replicas; nil after a pull
}

// source is the last response of a store, with all differences applied.
type source struct {
	began time.Time   // of the last pull; guarded by pulls.starting
	busy  atomic.Bool // a task pulls from the store, and owns the fields below

	time    uint64
	regions map[uint64]position
}

// Replica is a replica with its closed time.
type Replica struct {
	region.Progress

	// Closed is the time up to which the replica serves reads, or 0. Their views must include Index.
	Closed, Index uint64
}

// Serves reports whether the replica is closed for a read.
func (r Replica) Serves(ref region.Ref, at uint64) bool {
	return r.Closed != 0 && at <= r.Closed && versionOf(r.Region) == ref.Epoch.Version
}

// MayAsk reports whether the replica could serve a follower read with an index from its leader.
func (r Replica) MayAsk(ref region.Ref) bool {
	return ref.Replica && !ref.Stale && !r.Leads && r.Leader != nil && r.Applied != 0 && versionOf(r.Region) == ref.Epoch.Version
}

// Replica returns this store's replica of a region. The call counts as demand.
func (k *Keeper) Replica(id uint64) (_ Replica, found bool) {
	k.want()
	p, found := k.o.Replicas.Progress(id)
	if !found {
		return Replica{}, false
	}
	k.pulls.mu.RLock()
	defer k.pulls.mu.RUnlock()
	best := k.pulls.pairs[id].best(p)
	return Replica{Progress: p, Closed: best.time, Index: best.index}, true
}

// summary describes the replicas of a range.
type summary struct {
	replicas, unclosed int
	oldest             uint64 // the smallest closed time that is not 0
	newest             uint64
	at                 time.Time
}

// Oldest returns the smallest closed time of the replicas that overlap the encoded keys [from, to),
// and whether there are any. An empty to is the end. The call counts as demand.
func (k *Keeper) Oldest(from, to []byte) (closed uint64, found bool) {
	k.want()
	var s *summary
	if len(from)+len(to) > 0 {
		s = k.summarize(from, to)
	} else if s = k.pulls.whole.Load(); s == nil || !k.younger(s.at, k.o.Interval/4) {
		s = k.summarize(nil, nil) // every client-go asks for this, every two seconds
		k.pulls.whole.Store(s)
	}
	if s.unclosed > 0 {
		return 0, true
	}
	return s.oldest, s.replicas > 0
}

// CatchUp waits until all replicas have a closed time, or until ctx ends. If the pulls had stopped for
// lack of demand, it waits for a new time. The call counts as demand.
func (k *Keeper) CatchUp(ctx context.Context) {
	var stale uint64
	if !k.pulls.running.Load() {
		stale = k.summarize(nil, nil).newest
	}
	if closed, found := k.Oldest(nil, nil); !found || closed > stale {
		return
	}

	pause := backoff.Backoff{First: hurryInterval, Max: k.o.Interval / 8}
	for k.o.Env.Sleep(ctx, pause.Next()) == nil {
		if s := k.summarize(nil, nil); s.unclosed == 0 && s.oldest > stale {
			k.pulls.whole.Store(s)
			return
		}
		for _, store := range k.review() {
			k.Hurry(store)
		}
	}
}

func (k *Keeper) summarize(from, to []byte) *summary {
	s := &summary{at: k.o.Env.Now()}
	k.pulls.mu.RLock()
	defer k.pulls.mu.RUnlock()
	for p := range k.o.Replicas.AllProgress() {
		if before(from, p.Region.EndKey) && before(p.Region.StartKey, to) {
			s.add(k.pulls.pairs[p.Region.Id].best(p).time)
		}
	}
	return s
}

func (s *summary) add(closed uint64) {
	s.replicas++
	s.newest = max(s.newest, closed)
	if closed == 0 {
		s.unclosed++
	} else if s.oldest == 0 || closed < s.oldest {
		s.oldest = closed
	}
}

func before(key, end []byte) bool { return len(end) == 0 || bytes.Compare(key, end) < 0 }

// want records demand, and makes sure that a task pulls.
func (k *Keeper) want() {
	p := &k.pulls
	if !p.wanted.Load() { // usually only a load, so that readers share the cache line
		p.wanted.Store(true)
	}
	if !p.running.Load() && k.o.Context.Err() == nil && p.running.CompareAndSwap(false, true) {
		k.o.Env.Go(k.pullWhileWanted)
	}
}

// pullWhileWanted pulls from every leading store once per interval. A slow store delays only its own
// regions. The pairs outlast the task, because they stay true.
func (k *Keeper) pullWhileWanted() {
	p := &k.pulls
	for idle := 0; idle < idlePulls; idle++ {
		if p.wanted.Swap(false) {
			idle = 0
		}
		for _, store := range k.review() {
			k.startPull(store, false)
		}
		if k.o.Env.Sleep(k.o.Context, k.o.Interval) != nil {
			break
		}
	}
	p.starting.Lock()
	clear(p.sources)
	p.starting.Unlock()
	k.metrics.show(&summary{})
	if p.running.Store(false); p.wanted.Load() {
		k.want()
	}
}

// Hurry pulls from a leading store now, unless that has just happened. It does not wait for the result.
func (k *Keeper) Hurry(store uint64) { k.startPull(store, true) }

func (k *Keeper) startPull(store uint64, hurried bool) {
	p := &k.pulls
	p.starting.Lock()
	defer p.starting.Unlock()
	from := p.sources[store]
	if from == nil {
		from = &source{}
		p.sources[store] = from
	}
	if (!hurried || !k.younger(from.began, hurryInterval)) && from.busy.CompareAndSwap(false, true) {
		from.began = k.o.Env.Now()
		k.o.Env.Go(func() { k.pull(store, from, hurried) })
	}
}

// review returns the stores that lead a replica of this one, in order. It forgets the other stores
// and the replicas that have left, and updates the metrics.
func (k *Keeper) review() []uint64 {
	p, leaders, all, paired := &k.pulls, map[uint64]bool{}, &summary{at: k.o.Env.Now()}, 0
	p.mu.RLock()
	for r := range k.o.Replicas.AllProgress() {
		if r.Leader != nil {
			leaders[r.Leader.StoreId] = true
		}
		known := p.pairs[r.Region.Id]
		if all.add(known.best(r).time); known != nil {
			paired++
		}
	}
	left := len(p.pairs) > paired
	p.mu.RUnlock()
	k.metrics.show(all)
	if left {
		k.forgetLeft()
	}
	p.starting.Lock()
	defer p.starting.Unlock()
	maps.DeleteFunc(p.sources, func(store uint64, _ *source) bool { return !leaders[store] })
	return slices.Sorted(maps.Keys(leaders))
}

func (k *Keeper) forgetLeft() {
	k.pulls.mu.Lock()
	defer k.pulls.mu.Unlock()
	maps.DeleteFunc(k.pulls.pairs, func(id uint64, _ *pairs) bool {
		_, found := k.o.Replicas.Progress(id)
		return !found
	})
}

// pull asks one store, and gives its regions their new pairs. After an error they keep the old ones.
func (k *Keeper) pull(store uint64, from *source, hurried bool) {
	defer from.busy.Store(false)
	ctx, cancel := env.WithTimeout(k.o.Context, k.o.Env, callTimeout)
	defer cancel()
	var response *closedpb.PullResponse
	var err error
	if req := (&closedpb.PullRequest{FromStoreId: k.o.StoreID, Known: from.time, Hurried: hurried}); store == k.o.StoreID {
		response, err = k.Pull(ctx, req)
	} else {
		response, err = k.o.Stores.Pull(ctx, store, req)
	}
	if err != nil || !from.update(response) {
		k.metrics.failedPulls.Inc()
		return
	}
	p := &k.pulls
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, at := range from.regions {
		r, found := k.o.Replicas.Progress(id)
		if !found {
			continue
		}
		known := p.pairs[id]
		if known == nil {
			known = &pairs{}
			p.pairs[id] = known
		}
		known.add(pair{from.time, at}, r)
	}
	p.whole.Store(nil)
}

// update applies a response, unless it has the differences from another round than the known one.
func (s *source) update(r *closedpb.PullResponse) (applied bool) {
	switch r.Since {
	case 0:
		s.regions = make(map[uint64]position, len(r.Closed))
	case s.time:
	default:
		return false
	}
	s.time = r.Time
	for _, id := range r.Dropped {
		delete(s.regions, id)
	}
	for _, c := range r.Closed {
		s.regions[c.GetRegionId()] = position{c.GetVersion(), c.GetIndex()}
	}
	return true
}
