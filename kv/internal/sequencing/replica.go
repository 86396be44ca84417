package sequencing

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// replica implements etcdstore.Replica.
type replica struct {
	*Options
	keyspace *keyspace.Keyspace // as the sequencer's first catalog had it
	prefix   []byte
	end      []byte // etcdstore.JournalEnd, as the bound of a region

	allowedBy atomic.Pointer[keyspace.Index] // the last catalog that has passed isAllowed
}

func newReplica(o *Options, k *keyspace.Keyspace) *replica {
	r := &replica{Options: o, keyspace: k, prefix: keyspace.Txn.Prefix(k.ID)}
	r.end = mvcc.EncodeKey(r.whole(etcdstore.JournalEnd))
	return r
}

func (r *replica) whole(row []byte) []byte { return slices.Concat(r.prefix, row) }

// isAllowed reports whether the catalog lets the sequencer continue. After a recovery it must not,
// because only a new one finds out whether the keyspace has lost writes.
func (r *replica) isAllowed() bool {
	x := r.Catalog()
	if x != nil && x == r.allowedBy.Load() {
		return true
	}

	k, err := served(x, r.keyspace.ID)
	if err != nil || k.RecoveredAt != r.keyspace.RecoveredAt {
		return false
	}
	r.allowedBy.Store(x)
	return true
}

// led returns the region of the journal's end, if the store leads it.
func (r *replica) led() (region.Ref, error) {
	p, found := r.Replicas.Progress(r.Replicas.RegionFor(r.end).GetId())
	if !found || !p.Leads || !r.isAllowed() {
		return region.Ref{}, errNotLeader
	}
	return region.Ref{Region: p.Region.Id, Epoch: region.EpochOf(p.Region)}, nil
}

func (r *replica) Leads() bool {
	_, err := r.led()
	return err == nil
}

func (r *replica) Confirm(ctx context.Context) error {
	ref, err := r.led()
	if err != nil {
		return err
	}

	view, err := r.Backend.Snapshot(ctx, ref, backend.Read{ForWrite: true})
	if err == nil {
		view.Close()
	}
	return err
}

func (r *replica) OpenAppender(
	ctx context.Context, from, to []byte, since client.Timestamp, onEnd func(),
) (etcdstore.Appender, error) {
	ref, err := r.led()
	if err != nil {
		return nil, err
	}

	a, err := r.Txn.OpenAppender(ctx, ref, r.whole(from), r.whole(to), uint64(since), onEnd)
	if err != nil {
		return nil, err
	}
	return &appender{Appender: a, replica: r, ref: ref}, nil
}

// appender implements etcdstore.Appender.
type appender struct {
	*txn.Appender
	replica *replica
	ref     region.Ref
}

func (a *appender) Leased() bool {
	return a.replica.Replicas.LeasedIn(a.ref, a.Term()) && !a.Ended() && a.replica.isAllowed()
}

func (a *appender) Append(ctx context.Context, rows []client.Pair, after client.Timestamp) (etcdstore.Appended, error) {
	if !a.replica.isAllowed() {
		a.Close()
		return nil, errNotEtcd
	}

	puts := make([]percolator.Mutation, len(rows))
	for i, row := range rows {
		puts[i] = percolator.Mutation{Op: percolator.Put, Key: a.replica.whole(row.Key), Value: row.Value}
	}

	c, err := a.Appender.Append(ctx, puts, uint64(after))
	if err != nil {
		return nil, err
	}
	return appended{c}, nil
}

// appended implements etcdstore.Appended.
type appended struct{ *txn.Appended }

func (c appended) Wait(ctx context.Context) error {
	err := c.Appended.Wait(ctx)
	if err != nil && (ctx.Err() != nil || errors.As(err, new(*region.Undetermined))) {
		return &client.OutcomeUnknown{Op: "write", Cause: err}
	}
	return err
}
