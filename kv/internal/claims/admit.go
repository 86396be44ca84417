package claims

import (
	"bytes"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/raftstore/region"
)

var (
	errRestoring = keyspace.Restoring.Errorf("a backup is being loaded into this range: write again when flotilla restore has ended")
	errUnclaimed = keyspace.Unclaimed.Errorf("the restore's claim is not in force on this store")

	// errWait is for a write that must follow others, which are in progress. Every client repeats it.
	errWait = new(region.StaleCommand)
)

// Message is a request of TiKV's protocol.
type Message interface{ GetContext() *kvrpcpb.Context }

// Covers reports whether a write of a key must pass Admit.
func (t *Table) Covers(key []byte) bool {
	for _, ranges := range *t.ranges.Load() {
		if rest := ranges.from(key); len(rest) > 0 && rest[0].Contains(key) {
			return true
		}
	}
	return false
}

// Concerns reports whether a write names a claim, or may lie in one. A transactional request needs
// Admit only then.
func (t *Table) Concerns(m Message) bool {
	writes, _ := classify(m)
	return writes && (extpb.Context(m.GetContext()).Claim() != 0 || len(t.covered(m)) > 0)
}

// Ticket is what an admitted request holds. The zero value holds nothing.
type Ticket struct {
	table      *Table
	claim      *claim
	generation *Generation
}

// Admit returns nil if the claims allow a request. In either case the caller must call Done when the
// request has ended.
//
// checkRight returns an error unless the sender may write a range. The request has passed the gate,
// but that decides by its region, and its keys may lie elsewhere.
func (t *Table) Admit(m Message, checkRight func(keyspace.Range) error) (ticket Ticket, err error) {
	writes, raw := classify(m)
	if !writes {
		return ticket, nil
	}
	if raw {
		ticket.generation = t.BeginRaw()
	}
	id, written := extpb.Context(m.GetContext()).Claim(), t.covered(m)
	if id == 0 && len(written) == 0 {
		return ticket, nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	own := t.find(id)
	if id != 0 {
		if own == nil || !own.inForce(t.o.Now()) {
			return ticket, errUnclaimed
		}
		own.earlier = slices.DeleteFunc(own.earlier, (*Generation).idle)
		if raw && len(own.earlier) > 0 {
			return ticket, errWait
		}
	}

	if err := t.endOthers(own, written, checkRight); err != nil || own == nil {
		return ticket, err
	}
	own.writing++
	ticket.table, ticket.claim = t, own
	return ticket, nil
}

// endOthers ends the suspended claims that a write concerns, unless a claim forbids the write.
// REQUIRES: t.mu.
func (t *Table) endOthers(own *claim, written []keyspace.Range, checkRight func(keyspace.Range) error) error {
	var ending []*claim
	for _, c := range t.claims {
		if c == own || len(c.Ranges) == 0 {
			continue
		}
		i := slices.IndexFunc(written, func(r keyspace.Range) bool { return t.overlaps(c, r) })
		if i < 0 {
			continue
		}

		switch err := checkRight(written[i]); {
		case err != nil:
			return err
		case c.inForce(t.o.Now()):
			return errRestoring
		case c.writing > 0: // such a batch may have found the key absent already
			return errWait
		}
		ending = append(ending, c)
	}
	if len(ending) == 0 {
		if own == nil && t.Covers(written[0].Start) {
			t.forgetDropped()
		}
		return nil
	}

	// Until the ranges are published, other writes wait for the lock, so none precedes the file.
	for _, c := range ending {
		c.Ended = true
	}
	if err := t.save(); err != nil {
		return err
	}
	t.publish()
	return nil
}

// forgetDropped spares the next owner of a dropped keyspace's prefix the lock. REQUIRES: t.mu.
func (t *Table) forgetDropped() {
	for _, c := range t.claims {
		c.Ranges = slices.DeleteFunc(slices.Clone(c.Ranges), func(s span) bool { return t.o.Dropped(s.Keyspace) })
	}
	t.publish()
}

// Done ends the request.
func (k Ticket) Done() {
	if k.generation != nil {
		k.generation.Done()
	}
	if k.claim != nil {
		k.table.mu.Lock()
		defer k.table.mu.Unlock()
		k.claim.writing--
	}
}

// classify reports whether a request changes keys, and whether they are raw. A commit does not count,
// because a restore meets the locks of its prewrite. UnsafeDestroyRange sends a DeleteRange to each
// region.
func classify(m Message) (writes, raw bool) {
	switch m := m.(type) {
	case *kvrpcpb.DeleteRangeRequest:
		return !m.NotifyOnly, false
	case *kvrpcpb.PrewriteRequest:
		return true, false
	case *kvrpcpb.RawPutRequest, *kvrpcpb.RawBatchPutRequest, *kvrpcpb.RawCASRequest,
		*kvrpcpb.RawDeleteRequest, *kvrpcpb.RawBatchDeleteRequest, *kvrpcpb.RawDeleteRangeRequest:
		return true, true
	}
	return false, false
}

type rangeDeletion interface {
	GetStartKey() []byte
	GetEndKey() []byte
}

// covered returns the parts of a write that may lie in a claim.
func (t *Table) covered(m Message) (written []keyspace.Range) {
	if len(*t.ranges.Load()) == 0 {
		return nil
	}

	// A restore's batch is sorted, and has no foreign keys between its own. One range stands for it.
	restores := extpb.Context(m.GetContext()).Claim() != 0
	var first, last []byte
	eachKey(m, func(key []byte) {
		switch {
		case restores && first == nil:
			first, last = key, key
		case restores && bytes.Compare(key, last) >= 0:
			last = key
		case t.Covers(key):
			written = append(written, keyspace.Range{Start: key, End: base.NextKey(key)})
		}
	})
	if first != nil {
		written = append(written, keyspace.Range{Start: first, End: base.NextKey(last)})
	}

	if d, is := m.(rangeDeletion); is {
		if r := (keyspace.Range{Start: d.GetStartKey(), End: d.GetEndKey()}); r.Contains(r.Start) {
			written = append(written, r)
		}
	}
	return written
}

// eachKey visits the single keys that a write changes.
func eachKey(m Message, visit func(key []byte)) {
	switch m := m.(type) {
	case interface{ GetKey() []byte }:
		visit(m.GetKey())
	case *kvrpcpb.RawBatchDeleteRequest:
		for _, key := range m.Keys {
			visit(key)
		}
	case *kvrpcpb.RawBatchPutRequest:
		for _, pair := range m.Pairs {
			visit(pair.GetKey())
		}
	case *kvrpcpb.PrewriteRequest:
		for _, mutation := range m.Mutations {
			if op := mutation.GetOp(); op != kvrpcpb.Op_Lock && op != kvrpcpb.Op_CheckNotExists {
				visit(mutation.GetKey())
			}
		}
	}
}
