package gate

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"golang.org/x/sync/singleflight"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// admission is one call of Admit.
type admission struct {
	*Gate
	who     keyspace.Caller
	message Message
	request Request
	ref     region.Ref
	seat    Seat
	reader  *keyspace.Range // for Seat.Reader, from the catalog that has admitted the request
}

// Together, these are less than the two seconds for which client-rust waits.
const (
	catalogWait = time.Second            // for a catalog that the client may have seen already
	ensureWait  = 500 * time.Millisecond // for the scheduler's response to a first write
)

var errNoCatalog = &region.Busy{Reason: keyspace.AwaitsCatalog}

func newerCatalogMayHelp(err error) bool {
	return err == errNoCatalog || err == errReserving || err == errUnreserved || err == errVacant
}

// awaitDecision decides, and does so again with each new catalog while one may help.
func (a *admission) awaitDecision(ctx context.Context) (*keyspace.Keyspace, error) {
	x := a.o.Catalog.Index()
	k, err := a.decide(ctx, x)
	if !newerCatalogMayHelp(err) {
		return k, err
	}
	if !a.sit(ctx, noKeyspace) {
		return nil, errNoCatalog
	}
	brief, cancel := context.WithTimeout(ctx, catalogWait)
	defer cancel()
	for newerCatalogMayHelp(err) {
		if a.o.Catalog.Await(brief, x); brief.Err() != nil {
			break
		}
		x = a.o.Catalog.Index()
		k, err = a.decide(ctx, x)
	}
	return k, err
}

func (a *admission) decide(ctx context.Context, x *keyspace.Index) (*keyspace.Keyspace, error) {
	if x == nil {
		return nil, errNoCatalog
	}
	if m, is := a.message.(*kvrpcpb.UnsafeDestroyRangeRequest); is {
		return nil, decideRange(x, a.who, a.request, keyspace.Range{Start: m.StartKey, End: m.EndKey})
	}
	in := a.known(a.ref)
	if keyspace.IsPlaceholder(a.ref.Region) {
		in = x.Mask(a.who).PlaceholderByID(a.ref.Region)
	}
	if in == nil {
		view, err := a.o.Backend.Snapshot(ctx, a.ref, backend.Read{})
		if err != nil {
			return nil, err
		}
		in = view.Region()
		view.Close()
	}
	k, err := Decide(x, a.who, a.request, in)
	switch err {
	case nil:
		a.reader = readerOf(x, a.who, a.request, in)
		err = checkOpenEnd(x, a.message, in)
	case errOnlyForEtcd:
		k, err = a.decideEtcdLoad(ctx, x, in)
	case errUnreserved:
		err = a.beforeReservation(x)
	case ErrEmpty:
		if outside := checkInside(x, a.message, widen(x.Mask(a.who), in)); outside != nil {
			err = outside
		}
	}
	return k, err
}

// beforeReservation handles a V2 request to a cluster that has no V2 keyspace. An undecided cluster
// serves reads, which find nothing, and its first write to DEFAULT creates that keyspace.
func (a *admission) beforeReservation(x *keyspace.Index) error {
	switch {
	case x.Reservation != keyspace.Unreserved:
		return errReserving
	case !a.o.Undecided() || !mayDoAll(x, a.who):
		return errUnreserved
	case a.request.Op == Read || a.request.Op == ScanLocks:
		// client-rust begins again at the empty key after the last region, without end.
		if scan, is := a.message.(*kvrpcpb.RawScanRequest); is && len(scan.StartKey) == 0 {
			return errUnreserved
		}
		return nil
	case !slices.ContainsFunc(keysOf(a.message), a.inDefault):
		return errUnreserved
	}
	select {
	case <-time.After(ensureWait):
		return errReserving
	case result := <-a.ensure():
		switch {
		case result.Err == nil:
			return errReserving // until the catalog arrives
		case errors.As(result.Err, new(*keyspace.Refusal)):
			return result.Err
		}
		return &region.Busy{Reason: "the first write needs the scheduler: " + result.Err.Error(), RetryAfter: time.Second}
	}
}

func (g *Gate) ensure() <-chan singleflight.Result {
	return g.ensuring.DoChan("", func() (any, error) { return nil, g.o.EnsureDefault() })
}

func (a *admission) inDefault(key []byte) bool {
	return a.request.Mode != keyspace.Txn && keyspace.Raw.Range(keyspace.DefaultID).Contains(key) ||
		a.request.Mode != keyspace.Raw && keyspace.Txn.Range(keyspace.DefaultID).Contains(key)
}
