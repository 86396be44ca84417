package gate

import (
	"context"
	"errors"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/request"
)

// ErrLater means that a watch may read a region only after it has been split, or with a newer catalog.
var ErrLater = errors.New("the region cannot be watched yet")

// A Watch applies the rules of a read to a stream of changes. It is safe for concurrent use.
type Watch struct {
	gate    *Gate
	who     keyspace.Caller
	request Request
}

// Watch returns the Watch of a caller's stream. It ignores r.Op.
func (g *Gate) Watch(who keyspace.Caller, r Request) Watch {
	r.Op = Read
	return Watch{g, who, r}
}

// scan returns an admission in which the watch waits like a scan.
func (w Watch) scan() *admission {
	return &admission{Gate: w.gate, who: w.who, request: w.request, message: new(kvrpcpb.ScanRequest)}
}

// AdmitRanges returns nil if the caller may watch all keys of the ranges, wherever their regions are.
// It waits briefly for a newer catalog.
func (w Watch) AdmitRanges(ctx context.Context, ranges []keyspace.Range) error {
	brief, cancel := context.WithTimeout(ctx, catalogWait)
	defer cancel()
	for {
		x := w.gate.o.Catalog.Index()
		err := w.decideRanges(x, ranges)
		if !newerCatalogMayHelp(err) || brief.Err() != nil {
			return err
		}
		w.gate.o.Catalog.Await(brief, x)
	}
}

func (w Watch) decideRanges(x *keyspace.Index, ranges []keyspace.Range) error {
	if x == nil {
		return errNoCatalog
	}
	for _, keys := range ranges {
		if err := decideRange(x, w.who, w.request, keys); err == errUnreserved {
			return w.scan().beforeReservation(x)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// AdmitTime returns nil if a watch of versions may begin after a time, where 0 is the present.
func (w Watch) AdmitTime(after uint64) error {
	if after == 0 || w.request.Mode == keyspace.Raw {
		return nil
	}
	return request.CheckPromotion(w.gate.o.Catalog.Index(), after)
}

// AdmitRegion returns nil if the watch may read a region now. Otherwise it returns ErrEmpty, ErrLater,
// or the error that ends the stream. It does not wait.
func (w Watch) AdmitRegion(in *metapb.Region) error {
	x := w.gate.o.Catalog.Index()
	if x == nil {
		return ErrLater
	}
	_, err := Decide(x, w.who, w.request, in)
	if err == errUnreserved {
		err = w.scan().beforeReservation(x)
	}
	switch err {
	case errCrossing, errReserving:
		return ErrLater
	case errUnreserved, errVacant:
		return errNoCatalog // the client tries again, and AdmitRanges waits before it refuses
	}
	return err
}

// Hidden returns the range around a bound that appears empty to the watch, if the caller must not
// learn the bounds of its regions. These are the keyspaces of API V2 in a watch of API V1.
func (w Watch) Hidden(bound []byte) (start, end []byte, found bool) {
	x := w.gate.o.Catalog.Index()
	if x == nil {
		return nil, nil, false
	}
	if start, end, found = x.Mask(w.who).Hidden(bound); found {
		_, err := Decide(x, w.who, w.request, &metapb.Region{StartKey: start, EndKey: end})
		found = err == ErrEmpty
	}
	return start, end, found
}

// Charge counts one request against the quota of each keyspace in the ranges. It waits until the quotas
// have room, and fails if that would take too long.
func (w Watch) Charge(ctx context.Context, ranges []keyspace.Range) error {
	x := w.gate.o.Catalog.Index()
	if x == nil || unused(x) || unrestricted(x, w.who, w.request) {
		return nil
	}
	a, charged := w.scan(), map[*keyspace.Keyspace]bool{}
	defer func() { a.seat.Done() }()
	for _, keys := range ranges {
		for _, p := range x.Parts(keys) {
			k := p.Keyspace
			if k == nil || k.Quota.Requests == 0 || charged[k] || decideIn(x, w.who, w.request, p) != nil {
				continue
			}
			if charged[k] = true; a.limiter(k).Allow() {
				continue
			}
			if err := a.delay(ctx, k); err != nil {
				return err
			}
		}
	}
	return nil
}
