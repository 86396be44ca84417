package resolvelock

import (
	"cmp"
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// rows reads a range within a region that this store leads. Every read takes a new view.
type rows struct {
	regions  backend.Backend
	ref      region.Ref
	from, to []byte // encoded
}

func rowsOf(regions backend.Backend, ref region.Ref, start, end []byte) rows {
	r := rows{regions: regions, ref: ref, from: mvcc.EncodeKey(start)}
	if len(end) > 0 {
		r.to = mvcc.EncodeKey(end)
	}
	return r
}

// each visits the rows of a family.
func (r rows) each(ctx context.Context, cf engine.CF, keyOnly bool, visit func(engine.Iterator) error) error {
	view, err := r.regions.Snapshot(ctx, r.ref, backend.Read{})
	if err != nil {
		return err
	}
	defer view.Close()

	it := view.Iterator(cf, engine.IterOptions{Lower: r.from, Upper: r.to, KeyOnly: keyOnly})
	defer func() { _ = it.Close() }() // Err has reported any failure
	for ok := it.First(); ok; ok = it.Next() {
		if err := cmp.Or(ctx.Err(), visit(it)); err != nil {
			return err
		}
	}
	return it.Err()
}

// locked reports whether the range has a lock.
func (r rows) locked(ctx context.Context) (found bool, _ error) {
	err := r.each(ctx, engine.Lock, true, func(engine.Iterator) error {
		found = true
		return nil
	})
	return found, err
}

// newestCommit returns the latest commit time in the range, or 0. A transaction that has only locked
// a key counts too, because that may be its primary key.
func (r rows) newestCommit(ctx context.Context) (kv.Timestamp, error) {
	var newest uint64
	err := r.each(ctx, engine.Write, false, func(it engine.Iterator) error {
		commit, err := mvcc.CommitOf(it)
		newest = max(newest, commit)
		return err
	})
	return kv.Timestamp(newest), err
}

// eachStart visits the transaction of every version and of every own row.
func (r rows) eachStart(ctx context.Context, visit func(start kv.Timestamp)) error {
	err := r.each(ctx, engine.Write, false, func(it engine.Iterator) error {
		_, commit, isVersion := mvcc.SplitVersionKey(it.Key())
		if !isVersion {
			return nil
		}

		stored, err := it.Value()
		if err != nil {
			return err
		}
		v, err := mvcc.DecodeVersion(it.Key(), commit, stored)
		if err == nil {
			visit(kv.Timestamp(v.Start))
		}
		return err
	})
	if err != nil {
		return err
	}

	return r.each(ctx, engine.Default, true, func(it engine.Iterator) error {
		if _, start, ok := mvcc.SplitVersionKey(it.Key()); ok {
			visit(kv.Timestamp(start))
		}
		return nil
	})
}
