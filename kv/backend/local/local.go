package local

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// EntryMax limits the size of one write, like a store's limit for a log entry.
const EntryMax = 8 << 20

// Backend serves one region from one engine, as its only peer and leader.
type Backend struct {
	engine engine.Engine
	store  uint64

	mu     sync.RWMutex // writes exclude each other and see one region and term
	region *metapb.Region
	term   uint64
	floor  uint64 // in memory only, like the region and the term
	reset  uint64 // the reset time, also in memory only
	onLead []func(region, term uint64)
}

// WholeRange returns a region over all keys, at epoch 1/1, with one peer on the store.
func WholeRange(id, peer, store uint64) *metapb.Region {
	return &metapb.Region{
		Id:          id,
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1},
		Peers:       []*metapb.Peer{{Id: peer, StoreId: store}},
	}
}

// New returns a backend of store for r, in term 1.
func New(e engine.Engine, r *metapb.Region, store uint64) *Backend {
	return &Backend{engine: e, store: store, region: r, term: 1}
}

// Change replaces the region's descriptor and the term, as a split or an
// election would.
func (b *Backend) Change(r *metapb.Region, term uint64) {
	b.mu.Lock()
	elected, listeners := term != b.term, b.onLead
	b.region, b.term = r, term
	b.mu.Unlock()
	if elected {
		for _, f := range listeners {
			f(r.Id, term)
		}
	}
}

// OnLead implements backend.Backend.
func (b *Backend) OnLead(f func(region, term uint64)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.onLead = append(b.onLead, f)
}

// Snapshot implements backend.Backend.
func (b *Backend) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := b.check(ref); err != nil {
		return nil, err
	}
	if o.Fresh != nil {
		o.Fresh()
	}
	return &snapshot{Snapshot: b.engine.Snapshot(), ctx: ctx, region: b.region, term: b.term, floor: b.floor, reset: b.reset}, nil
}

// Submit implements backend.Backend.
func (b *Backend) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	done(b.Write(context.Background(), ref, w))
}

// Write implements backend.Backend.
func (b *Backend) Write(ctx context.Context, ref region.Ref, w *backend.Write) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := b.check(ref); err != nil {
		return err
	}
	if w.Term != 0 && w.Term != b.term || !w.Link.IsNext() {
		return &region.StaleCommand{Region: b.region.Id, Term: w.Term}
	}
	if err := b.checkKeys(w); err != nil {
		return err
	}
	batch, err := b.batchOf(w)
	if err != nil {
		return err
	}
	if batch.Len() > 0 {
		if _, err := b.engine.Write(batch); err != nil {
			return errors.Wrap(err, "write")
		}
	}
	w.Link.Place()
	b.floor = max(b.floor, w.Floor)
	b.reset = max(b.reset, w.ResetTime)
	for _, r := range w.Ranges {
		to := r.To
		if len(to) == 0 {
			to = b.region.EndKey
		}
		if len(to) == 0 {
			to = nil
		}
		if _, err := b.engine.DeleteRange(r.CF, r.From, to); err != nil {
			return errors.Wrap(err, "delete range")
		}
	}
	return nil
}

// batchOf returns w's batch, preceded by the conditional deletes that take effect.
func (b *Backend) batchOf(w *backend.Write) (*engine.Batch, error) {
	if len(w.Unchanged) == 0 {
		return &w.Batch, nil
	}
	view, batch := b.engine.Snapshot(), &engine.Batch{}
	defer view.Close()
	for _, op := range w.Unchanged {
		value, found, err := view.Get(op.CF, op.Key)
		if err != nil {
			return nil, errors.Wrap(err, "read the row of a conditional delete")
		}
		if found && bytes.HasPrefix(value, op.Value) {
			batch.Delete(op.CF, op.Key)
		}
	}
	for _, op := range w.Batch.Ops() {
		if op.Delete {
			batch.Delete(op.CF, op.Key)
		} else {
			batch.Put(op.CF, op.Key, op.Value)
		}
	}
	return batch, nil
}

func (b *Backend) check(ref region.Ref) error {
	peer := region.PeerOn(b.region, b.store)
	switch {
	case ref.Store != 0 && ref.Store != b.store:
		return &region.StoreNotMatch{Asked: ref.Store, Actual: b.store}
	case ref.Region != b.region.Id || peer == nil:
		return &region.NotFound{Region: ref.Region}
	case ref.Peer != 0 && ref.Peer != peer.Id:
		return &region.PeerMismatch{Region: ref.Region, Asked: ref.Peer, Actual: peer.Id}
	case ref.Term != 0 && ref.Term+1 < b.term:
		return &region.StaleCommand{Region: ref.Region, Term: ref.Term}
	case ref.Epoch.Version != region.EpochOf(b.region).Version:
		return &region.EpochNotMatch{Region: ref.Region, Asked: ref.Epoch, Current: []*metapb.Region{b.region}}
	}
	return nil
}

func (b *Backend) checkKeys(w *backend.Write) error {
	if size := w.Batch.Bytes(); size > EntryMax {
		return &region.EntryTooLarge{Region: b.region.Id, Size: uint64(size), Max: EntryMax}
	}
	if len(w.Ranges) > 0 && (w.Batch.Len()+len(w.Unchanged) > 0 || w.Floor != 0) {
		return errors.Errorf("region %d: a write with ranges can have no operations and no floor", b.region.Id)
	}
	for _, op := range slices.Concat(w.Batch.Ops(), w.Unchanged) {
		if !region.Contains(b.region, op.Key) {
			return &region.KeyNotInRegion{Key: op.Key, Region: b.region}
		}
	}
	for _, r := range w.Ranges {
		if !region.Contains(b.region, r.From) {
			return &region.KeyNotInRegion{Key: r.From, Region: b.region}
		}
		if len(r.To) > 0 && !region.ContainsEnd(b.region, r.To) {
			return &region.KeyNotInRegion{Key: r.To, Region: b.region}
		}
	}
	return nil
}

type snapshot struct {
	engine.Snapshot
	ctx    context.Context
	region *metapb.Region
	term   uint64
	floor  uint64
	reset  uint64
}

func (s *snapshot) Region() *metapb.Region { return s.region }
func (s *snapshot) Term() uint64           { return s.term }
func (s *snapshot) Floor() uint64          { return s.floor }
func (s *snapshot) ResetTime() uint64      { return s.reset }

func (s *snapshot) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	o.Stop = s.ctx.Err
	return s.Snapshot.Iterator(cf, o)
}
