package watches

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// ownKeys returns the keys that this package writes. Each ends with "/", which leaves room for the bounds
// of deletions in the same region.
func (r *Run) ownKeys() (keys []string) {
	for _, key := range spread(r.Keys[:len(r.Keys)/3], r.options.keys) {
		keys = append(keys, string(key)+"/")
	}
	return keys
}

// encode returns a key as regions have it. Raw keys have that form too, so a split at one leaves valid bounds.
func encode(key string) []byte { return mvcc.EncodeKey([]byte(key)) }

// write changes a few adjacent keys on a store that takes itself for their leader. It is not repeated
// after a failure, because the record shows its effect.
func (r *Run) write() {
	keys := r.ownKeys()
	keys = keys[r.Rand.IntN(len(keys)):]
	s, in := r.leaderOf(keys[0])
	if s == nil {
		return
	}
	keys = slices.DeleteFunc(keys[:min(len(keys), 1+r.Rand.IntN(3))], func(key string) bool { return !region.Contains(in, encode(key)) })
	ref := region.Ref{Region: in.Id, Epoch: region.EpochOf(in)}
	change, deletePercent := s.commit, r.options.deletePercent
	if r.since == 0 { // also in runs without later deletions, whose resets would cover these
		deletePercent = 15
	}
	switch raw, whole := r.options.raw && r.Rand.IntN(3) > 0, r.Rand.IntN(100) < deletePercent; {
	case raw && whole:
		change = s.deleteRawRange
	case raw:
		change = s.writeRaw
	case whole:
		change = s.deleteRange
	}
	s.writes++
	s.parts.Tasks.Start(func() {
		if err := change(context.Background(), ref, keys); err != nil {
			r.World.Sayf("machine %d: a write of %q: %v", s.machine.ID, keys, err)
		}
		s.writes--
	})
}

func (r *Run) leaderOf(key string) (*Store, *metapb.Region) {
	for _, i := range r.Rand.Perm(len(r.stores)) {
		if s := r.stores[i]; s.up() {
			if p, _ := s.parts.Store.Progress(s.parts.Store.RegionFor(encode(key)).GetId()); p.Leads && region.Contains(p.Region, encode(key)) {
				return s, p.Region
			}
		}
	}
	return nil, nil
}

// commit puts and deletes keys in one phase. Some values are too long to be part of their version.
func (s *Store) commit(ctx context.Context, ref region.Ref, keys []string) error {
	r := s.run
	q := percolator.Prewrite{Primary: []byte(keys[0]), Start: r.Now(), Protocol: percolator.OnePhase}
	for _, key := range keys {
		m := percolator.Mutation{Op: percolator.Delete, Key: []byte(key)}
		if r.Rand.IntN(4) > 0 {
			m.Op, m.Value = percolator.Put, fmt.Appendf(nil, "%-*d", oneOf(r.Rand, 0, 0, 0, mvcc.ValueInline+1), r.Now())
		}
		q.Mutations = append(q.Mutations, m)
	}
	_, err := s.parts.Executor.Prewrite(ctx, ref, q)
	return err
}

// deleteRange has the time in its lower bound, by which the record recognizes it in an engine.
func (s *Store) deleteRange(ctx context.Context, ref region.Ref, keys []string) error {
	now, first := s.run.Now(), keys[0]
	d := &deletion{span: span{fmt.Sprintf("%s.%d", first[:len(first)-1], now), keys[len(keys)-1] + "\x00"}, began: now}
	s.run.record.pending[string(encode(d.from))] = d
	return s.parts.Executor.DeleteRange(ctx, ref, []byte(d.from), []byte(d.to))
}

func (s *Store) writeRaw(ctx context.Context, ref region.Ref, keys []string) error {
	e := raw.Entry{Key: encode(keys[0]), Delete: s.run.Rand.IntN(4) == 0}
	if !e.Delete {
		e.Value = strconv.AppendUint(nil, s.run.Now(), 10)
	}
	return s.run.recordRaw(keys[:1], string(e.Value), func() error { return s.raw.Write(ctx, ref, raw.Write{Entries: []raw.Entry{e}}) })
}

func (s *Store) deleteRawRange(ctx context.Context, ref region.Ref, keys []string) error {
	return s.run.recordRaw(keys, "", func() error {
		return s.raw.DeleteRange(ctx, ref, "", encode(keys[0]), encode(keys[len(keys)-1]+"\x00"))
	})
}
