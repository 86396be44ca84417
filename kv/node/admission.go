package node

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"
	"golang.org/x/sync/singleflight"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// admission admits the kind of data that the cluster holds. The first write decides that kind:
// the store asks the scheduler, persists the answer, and only then proposes the write. Later
// writes need no scheduler.
type admission struct {
	ctx       context.Context // for calls to the scheduler; ends with the store
	dir       *dataDir
	engine    engine.Engine
	scheduler Scheduler
	fail      func(error) // ends the store

	known  atomic.Value // a kind.Kind, the one in the data directory
	asking singleflight.Group
}

func newAdmission(n *Node) *admission {
	a := &admission{ctx: n.ctx, dir: n.dir, engine: n.engine, scheduler: n.scheduler, fail: n.fail}
	a.known.Store(n.ident.kind)
	return a
}

// decideTimeout is how long a first write waits for the scheduler.
const decideTimeout = 3 * time.Second

// errUndecided means that the store does not know the kind of the cluster yet.
var errUndecided = errors.New("the cluster has no kind yet")

// check returns request.WrongKind if the cluster holds the other kind, or errUndecided.
func (a *admission) check(asked kind.Kind) error {
	switch k := a.known.Load().(kind.Kind); k {
	case asked:
		return nil
	case kind.Undecided:
		return errUndecided
	default:
		return &request.WrongKind{Transactional: k == kind.Transactional}
	}
}

// admitRequest implements server.Options.Admit. Requests decide nothing: they may still be
// refused for another reason.
func (a *admission) admitRequest(transactional bool) error {
	asked := kind.Raw
	if transactional {
		asked = kind.Transactional
	}
	if err := a.check(asked); err != errUndecided {
		return err
	}
	return nil
}

// admitWrite admits a write that is about to be proposed. The first one decides.
func (a *admission) admitWrite(written kind.Kind) error {
	err := a.check(written)
	if err != errUndecided {
		return err
	}
	if _, err, _ = a.asking.Do(string(written), func() (any, error) { return nil, a.decide(written) }); err != nil {
		return err
	}
	return a.check(written)
}

// admitSplit implements raftstore.Options.AdmitSplit. Clients of transactions decode the
// bounds of regions, so a bound that is no encoded key counts as a raw write.
func (a *admission) admitSplit(_ context.Context, keys [][]byte) error {
	for _, key := range keys {
		if !mvcc.IsEncodedKey(key) {
			return a.admitWrite(kind.Raw)
		}
	}
	return nil
}

// decide persists the kind of the cluster. An undecided cluster gets the wanted kind.
func (a *admission) decide(wanted kind.Kind) error {
	if k, err := a.learn(); err != nil || k != kind.Undecided {
		return err
	}
	ctx, cancel := context.WithTimeout(a.ctx, decideTimeout)
	defer cancel()
	k, err := a.scheduler.DecideKind(ctx, wanted)
	switch {
	case err != nil:
		return &region.Busy{Reason: "the first write needs the scheduler: " + err.Error(), RetryAfter: pollLast}
	case k != kind.Raw && k != kind.Transactional:
		return &region.Busy{Reason: "the first write needs a scheduler of this release: upgrade the scheduler", RetryAfter: pollLast}
	}
	return a.note(k)
}

// learn returns the kind as far as this store knows it. Rows are written after the cluster
// has been decided: a store that has a replica with rows needs no scheduler to know it.
func (a *admission) learn() (kind.Kind, error) {
	k := a.known.Load().(kind.Kind)
	if k != kind.Undecided {
		return k, nil
	}
	view := a.engine.Snapshot()
	defer view.Close()
	switch {
	case hasRows(view, engine.Raw):
		k = kind.Raw
	case hasRows(view, engine.Lock), hasRows(view, engine.Write), hasRows(view, engine.Default):
		k = kind.Transactional
	default:
		return k, nil
	}
	return k, a.note(k)
}

func hasRows(view engine.Snapshot, cf engine.CF) bool {
	rows := view.Iterator(cf, engine.IterOptions{KeyOnly: true})
	defer func() { _ = rows.Close() }() // without an answer the scheduler is asked
	return rows.First()
}

// note writes the kind to the data directory.
func (a *admission) note(k kind.Kind) error {
	if err := a.dir.amend(func(i *ident) { i.kind = k }); err != nil {
		a.fail(err)
		return err
	}
	a.known.Store(k)
	return nil
}

// describe returns a copy of self with the store's level and kind of data.
func (a *admission) describe(self *metapb.Store) (*metapb.Store, error) {
	k, err := a.learn()
	described := *self
	described.XXX_unrecognized = kind.Append(kind.AppendLevel(slices.Clone(self.XXX_unrecognized), kind.Level), k)
	return &described, err
}
