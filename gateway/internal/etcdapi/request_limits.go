package etcdapi

import (
	"cmp"
	"context"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

const (
	// maxMessageBytes limits a fragment of a watch's response, and every request unless writes may be
	// larger than by default.
	maxMessageBytes = 2 << 20
	// overheadBytes is by how much etcd lets any request exceed the limit of writes.
	overheadBytes = 512 << 10
)

// Limits are the limits of a request that can be set. Only the gateway that a client calls checks them.
// A sequencer takes what is forwarded, and every gateway reads what is in the journal.
type Limits struct {
	TxnOps       int // in one list of a transaction
	RequestBytes int // of a write
}

// with returns the limits in force: a stored value comes first, and the default replaces a zero.
func (l Limits) with(stored clusterconfig.Values) Limits {
	ops, bytes := clusterconfig.EtcdTxnOps, clusterconfig.EtcdRequestBytes
	return Limits{
		TxnOps:       ops.In(stored, cmp.Or(l.TxnOps, ops.ByDefault())),
		RequestBytes: int(bytes.In(stored, cmp.Or(quantity.Size(l.RequestBytes), bytes.ByDefault()))),
	}
}

// messageBytes limits every request.
func (l Limits) messageBytes() int { return max(maxMessageBytes, l.RequestBytes+overheadBytes) }

// jsonBytes is enough for the largest request in base64, and for the names of its operations' fields.
func (l Limits) jsonBytes() int64 {
	const namesBytes = 64
	return int64(l.messageBytes()*3/2 + l.TxnOps*namesBytes)
}

// elements limits the objects of a transaction before it is decoded. In JSON, a comparison is one
// object, and an operation in either branch is two.
func (l Limits) elements() int { return max(maxElements, 5*l.TxnOps+1) }

func (e *endpoint) limits() Limits { return *e.inForce.Load() }

// pollLimits follows the limits that the cluster has stored.
func (p *schedulerPoller) pollLimits(ctx context.Context, api *admin.Client) error {
	list, _, err := api.Settings(ctx)
	if err != nil {
		return err
	}

	stored := make(clusterconfig.Values)
	for _, s := range list {
		if s.Changed {
			stored[s.Key] = clusterconfig.Encode(s.Value)
		}
	}

	for _, e := range p.endpoints() {
		e.inForce.Store(new(e.Limits.with(stored)))
	}
	return nil
}
