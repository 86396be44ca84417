package cluster

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// The limits of one write of regions.
const (
	saveRegions = storage.MaxTxnOps
	saveBytes   = 1 << 20

	savePatience = time.Second // pause after a failure; time-out of a term's last write
)

// saver writes changed regions in the background. It keeps only the newest descriptor of
// each region, which bounds its memory.
type saver struct {
	kv  storage.KV
	env env.Env
	log *slog.Logger

	mu     sync.Mutex
	dirty  map[uint64]*metapb.Region // nil: forgotten
	marked env.Event                 // wakes run
}

func newSaver(o Options) *saver {
	return &saver{kv: o.KV, env: o.Env, log: o.Logger, dirty: make(map[uint64]*metapb.Region), marked: env.NewEvent(o.Env)}
}

func (s *saver) save(r *metapb.Region) { s.mark(r.Id, r) }

func (s *saver) forget(id uint64) { s.mark(id, nil) }

func (s *saver) mark(id uint64, r *metapb.Region) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dirty[id] = r
	s.marked.Wake()
}

func (s *saver) run(ctx context.Context) {
	for ctx.Err() == nil {
		marked := env.NewEvent(s.env)
		s.mu.Lock()
		s.marked = marked
		s.mu.Unlock()
		if err := s.flush(ctx); err == nil {
			_ = marked.Wait(ctx)
		} else if ctx.Err() == nil {
			s.log.Warn("regions not written, trying again", "err", err)
			_ = s.env.Sleep(ctx, savePatience)
		}
	}
	last, cancel := env.WithTimeout(context.WithoutCancel(ctx), s.env, savePatience)
	defer cancel()
	if err := s.flush(last); err != nil && !errors.Is(err, storage.ErrGuardLost) {
		s.log.Warn("last regions not written", "err", err)
	}
}

// flush writes until nothing is dirty.
func (s *saver) flush(ctx context.Context) error {
	for {
		batch, ops, err := s.take()
		if err != nil || len(ops) == 0 {
			return err
		}
		if _, err := s.kv.Commit(ctx, storage.Txn{Then: ops}); err != nil {
			s.putBack(batch)
			return err
		}
	}
}

// take makes one transaction of dirty regions.
func (s *saver) take() (batch map[uint64]*metapb.Region, ops []storage.Op, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	batch = make(map[uint64]*metapb.Region)
	size := 0
	for id, r := range s.dirty {
		if len(ops) == saveRegions || size >= saveBytes {
			break
		}
		op := storage.Delete(storage.RegionPath(id))
		if r != nil {
			if op, err = regionOp(r); err != nil {
				return nil, nil, err
			}
		}
		batch[id] = r
		ops = append(ops, op)
		size += len(op.Value)
		delete(s.dirty, id)
	}
	return batch, ops, nil
}

// putBack marks the regions of a failed write as dirty, unless they have changed again.
func (s *saver) putBack(batch map[uint64]*metapb.Region) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, r := range batch {
		if _, newer := s.dirty[id]; !newer {
			s.dirty[id] = r
		}
	}
}

func regionOp(r *metapb.Region) (storage.Op, error) {
	data, err := r.Marshal()
	return storage.Put(storage.RegionPath(r.Id), data), err
}
