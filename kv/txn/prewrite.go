package txn

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The types of a prewrite, documented in package percolator.
type (
	Prewrite  = percolator.Prewrite
	Mutation  = percolator.Mutation
	Op        = percolator.Op
	Assertion = percolator.Assertion
)

// The operations and assertions of a mutation.
const (
	Put            = percolator.Put
	Delete         = percolator.Delete
	LockOnly       = percolator.LockOnly
	Insert         = percolator.Insert
	CheckNotExists = percolator.CheckNotExists

	NoAssertion = percolator.NoAssertion
	Exists      = percolator.Exists
	NotExists   = percolator.NotExists
)

// Prewrite locks all keys of the request, or none. It fails with KeyErrors or a store error.
func (kv *KV) Prewrite(ctx context.Context, ref region.Ref, p Prewrite) error {
	keys, order, err := kv.checkPrewrite(&p)
	if err != nil {
		return err
	}
	if err := kv.times.check(ctx, p.Start); err != nil {
		return err
	}
	if slices.ContainsFunc(p.Mutations, func(m Mutation) bool { return m.Op == Insert || m.Op == CheckNotExists }) {
		// An existence check is a read at the start timestamp.
		if err := kv.noteRead(ctx, p.Start); err != nil {
			return err
		}
	}
	return kv.change(ctx, ref, keys, func(r *mvcc.Reader, w *mvcc.Writes) error {
		var met, assertions KeyErrors
		for i, k := range keys {
			err := p.Key(r, w, k, &p.Mutations[order[i]])
			_, assertion := err.(*AssertionFailed)
			switch {
			case assertion:
				assertions = append(assertions, err)
			case percolator.OfKey(err):
				met = append(met, err)
			case err != nil:
				return err
			}
		}
		switch {
		case len(met) > 0: // an assertion may have failed for the same reason
			return met
		case len(assertions) > 0:
			return assertions
		}
		return nil
	})
}

// checkPrewrite returns the keys in order, and the mutation of each.
func (kv *KV) checkPrewrite(p *Prewrite) (keys []percolator.Key, order []int, err error) {
	if err := checkStart(p.Start); err != nil {
		return nil, nil, err
	}
	if err := kv.limits.CheckKey(p.Primary); err != nil {
		return nil, nil, request.Invalidf("primary lock: %v", err)
	}
	users, bytesOfAll := make([][]byte, len(p.Mutations)), 0
	for i := range p.Mutations {
		m := &p.Mutations[i]
		if m.Op > CheckNotExists {
			return nil, nil, request.Invalidf("unknown mutation %d", m.Op)
		}
		if err := kv.limits.CheckValue(m.Value); err != nil {
			return nil, nil, err
		}
		users[i] = m.Key
		bytesOfAll += len(m.Key) + len(m.Value) + len(p.Primary)
	}
	if bytesOfAll > kv.limits.BatchBytes {
		return nil, nil, request.Invalidf("prewrite of %d bytes is larger than %d", bytesOfAll, kv.limits.BatchBytes)
	}
	if keys, err = kv.keysOf(users); err != nil {
		return nil, nil, err
	}
	if len(keys) != len(users) {
		return nil, nil, request.Invalidf("a key occurs more than once")
	}
	order = make([]int, len(users))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return bytes.Compare(users[a], users[b]) })
	return keys, order, nil
}
