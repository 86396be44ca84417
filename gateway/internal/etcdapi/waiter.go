package etcdapi

import (
	"context"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// waiterRepeats is how often a waiter repeats a transaction whose sequencer has failed. Their comparisons
// make that safe, and a key that stayed would block the others for as long as its lease is renewed.
const waiterRepeats = 3

// A waiter is the key with which a call of Lock or Campaign waits.
//
// The key is named after the lease, so a client that repeats its call on another gateway finds the same
// key. etcd's servers delete it when their call is canceled. A gateway that was paused may do that after
// the other call has succeeded, and the lock would then have two holders. So their deletions are
// dropped, and these rules apply instead:
//
//   - The call that has created the key deletes it only at version 1.
//   - A call that has found the key raises it above version 1 before it succeeds. It deletes the key only
//     while an older one exists, so that no call can have succeeded.
type waiter struct {
	key      string // empty until the call's first transaction has returned
	revision int64  // that created the key
	created  bool
}

// observe takes in a transaction of etcd's server. The first one puts the key, or else reads it.
func (w *waiter) observe(r *pb.TxnRequest, response *pb.TxnResponse) {
	if w.key != "" {
		return
	}

	w.key, w.revision, w.created = string(r.Compare[0].Key), response.Header.Revision, response.Succeeded
	if !w.created {
		w.revision = response.Responses[0].GetResponseRange().Kvs[0].CreateRevision
	}
}

// callWaiting is callLocal for Lock and Campaign. It returns lost if the key has gone during the wait.
// etcd's server would elect such a candidate, and the next one at the same time.
func callWaiting[Response any](
	ctx context.Context, d *dataServices, lost error, call func(*localCall) (Response, error),
) (Response, error) {
	return callLocal(ctx, d, func(c *localCall) (Response, error) {
		w := new(waiter)
		c.waiter, c.repeats = w, waiterRepeats
		response, err := call(c)
		c.waiter = nil

		if err == nil {
			err = w.confirm(c.client, lost)
		}
		if err != nil && w.key != "" {
			w.leave(c.client)
		}
		return response, err
	})
}

func (w *waiter) confirm(c *clientv3.Client, lost error) error {
	op := clientv3.OpGet(w.key)
	if !w.created {
		op = w.ifUnchanged(clientv3.OpPut(w.key, "", clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease()))
	}

	response, err := w.ifPresent(c, op)
	if err == nil && !response.Succeeded {
		return lost
	}
	return err
}

// leave ignores errors, after which the key ends with its lease.
func (w *waiter) leave(c *clientv3.Client) {
	remove := clientv3.OpDelete(w.key)
	if w.created {
		_, _ = w.ifPresent(c, w.ifUnchanged(remove))
		return
	}

	prefix := w.key[:strings.LastIndexByte(w.key, '/')+1]
	isOldest := clientv3.Compare(clientv3.CreateRevision(prefix), ">", w.revision-1).WithPrefix()
	_, _ = w.ifPresent(c, clientv3.OpTxn([]clientv3.Cmp{isOldest}, nil, []clientv3.Op{remove}))
}

func (w *waiter) ifPresent(c *clientv3.Client, op clientv3.Op) (*clientv3.TxnResponse, error) {
	return c.Txn(c.Ctx()).If(clientv3.Compare(clientv3.CreateRevision(w.key), "=", w.revision)).Then(op).Commit()
}

func (w *waiter) ifUnchanged(op clientv3.Op) clientv3.Op {
	return clientv3.OpTxn([]clientv3.Cmp{clientv3.Compare(clientv3.Version(w.key), "=", 1)}, []clientv3.Op{op}, nil)
}
