package storage

import (
	"context"
	"time"

	"github.com/pkg/errors"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/scheduler/internal/localread"
)

// Etcd is a KV in an etcd cluster.
type Etcd struct{ client *clientv3.Client }

// NewEtcd wraps a client. The caller must close the client.
func NewEtcd(client *clientv3.Client) *Etcd { return &Etcd{client: client} }

// Get implements KV.
func (e *Etcd) Get(ctx context.Context, key string) (*Item, error) {
	resp, err := e.read(ctx, key)
	if err != nil {
		return nil, errors.Wrapf(err, "etcd: get %s", key)
	}
	if len(resp.Kvs) == 0 {
		return nil, nil
	}
	kv := resp.Kvs[0]
	return &Item{Key: string(kv.Key), Value: kv.Value, Revision: kv.ModRevision}, nil
}

// Range implements KV.
func (e *Etcd) Range(ctx context.Context, from, to string, limit int) ([]Item, error) {
	resp, err := e.read(ctx, from, clientv3.WithRange(to), clientv3.WithLimit(int64(limit)),
		clientv3.WithSort(clientv3.SortByKey, clientv3.SortAscend))
	if err != nil {
		return nil, errors.Wrapf(err, "etcd: range from %s", from)
	}
	items := make([]Item, len(resp.Kvs))
	for i, kv := range resp.Kvs {
		items[i] = Item{Key: string(kv.Key), Value: kv.Value, Revision: kv.ModRevision}
	}
	return items, nil
}

func (e *Etcd) read(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if localread.Allowed(ctx) {
		options = append(options, clientv3.WithSerializable())
	}
	return e.client.Get(ctx, key, options...)
}

// Commit implements KV. A failed transaction also reads the guard, to distinguish
// ErrGuardLost from ErrConflict. After a time-out the transaction may still have committed.
func (e *Etcd) Commit(ctx context.Context, txn Txn) (int64, error) {
	if err := txn.check(); err != nil {
		return 0, err
	}
	conds := make([]clientv3.Cmp, 0, len(txn.If)+1)
	for _, c := range txn.If {
		conds = append(conds, compare(c))
	}
	var otherwise []clientv3.Op
	if txn.Guard.Key != "" {
		conds = append(conds, compare(txn.Guard))
		otherwise = append(otherwise, clientv3.OpGet(txn.Guard.Key, clientv3.WithKeysOnly()))
	}
	ops := make([]clientv3.Op, len(txn.Then))
	for i, op := range txn.Then {
		ops[i] = operation(op)
	}
	resp, err := e.client.Txn(ctx).If(conds...).Then(ops...).Else(otherwise...).Commit()
	switch {
	case errors.Is(err, rpctypes.ErrLeaseNotFound):
		return 0, ErrLeaseGone
	case err != nil:
		return 0, errors.Wrap(err, "etcd: transaction")
	case resp.Succeeded:
		return resp.Header.Revision, nil
	}
	if txn.Guard.Key != "" {
		var now int64
		if kvs := resp.Responses[0].GetResponseRange().GetKvs(); len(kvs) > 0 {
			now = kvs[0].ModRevision
		}
		if now != txn.Guard.Revision {
			return 0, ErrGuardLost
		}
	}
	return 0, ErrConflict
}

func compare(c Cond) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(c.Key), "=", c.Revision)
}

func operation(op Op) clientv3.Op {
	if op.Delete {
		return clientv3.OpDelete(op.Key)
	}
	return clientv3.OpPut(op.Key, string(op.Value), clientv3.WithLease(clientv3.LeaseID(op.Lease)))
}

// AwaitChange implements KV. It reads only the member's own copy, which is at least as new as any
// revision that the member has returned. A linearizable read would cost a round among the members.
func (e *Etcd) AwaitChange(ctx context.Context, key string, revision int64) (int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the watch
	for {
		resp, err := e.client.Get(ctx, key, clientv3.WithKeysOnly(), clientv3.WithSerializable())
		if err != nil {
			return 0, errors.Wrapf(err, "etcd: get %s", key)
		}
		var now int64
		if len(resp.Kvs) > 0 {
			now = resp.Kvs[0].ModRevision
		}
		if now != revision {
			return now, nil
		}
		// Any event after the read is a change. If the watch breaks (compaction, a lost
		// member), read again.
		for w := range e.client.Watch(ctx, key, clientv3.WithRev(resp.Header.Revision+1)) {
			if len(w.Events) == 0 {
				continue
			}
			if last := w.Events[len(w.Events)-1]; last.Type == clientv3.EventTypePut {
				return last.Kv.ModRevision, nil
			}
			return 0, nil
		}
		if err := ctx.Err(); err != nil {
			return 0, err
		}
	}
}

// Grant implements KV.
func (e *Etcd) Grant(ctx context.Context, ttl time.Duration) (Lease, error) {
	resp, err := e.client.Grant(ctx, int64((ttl+time.Second-1)/time.Second))
	if err != nil {
		return nil, errors.Wrap(err, "etcd: grant lease")
	}
	return &etcdLease{client: e.client, id: resp.ID}, nil
}

type etcdLease struct {
	client *clientv3.Client
	id     clientv3.LeaseID
}

func (l *etcdLease) ID() int64 { return int64(l.id) }

func (l *etcdLease) Renew(ctx context.Context) error {
	_, err := l.client.KeepAliveOnce(ctx, l.id)
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return ErrLeaseGone
	}
	return errors.Wrap(err, "etcd: renew lease")
}

func (l *etcdLease) Revoke(ctx context.Context) error {
	_, err := l.client.Revoke(ctx, l.id)
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return nil
	}
	return errors.Wrap(err, "etcd: revoke lease")
}
