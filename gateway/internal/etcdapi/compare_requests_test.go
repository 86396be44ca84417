package etcdapi_test

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

// generator creates requests on so few keys and leases that they often meet. Some are invalid.
type generator struct {
	*rand.Rand
	revision, compacted int64
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// sometimes returns the value once in n calls, and otherwise zero.
func sometimes[T any](g *generator, n int, value T) (zero T) {
	if g.oneIn(n) {
		return value
	}
	return zero
}

func (g *generator) key() (key []byte) {
	if g.oneIn(100) {
		return nil
	}
	for range pick(g, 1, 2, 2, 3) {
		key = append(key, pick[byte](g, 0, 'a', 'a', 'b', 0xff))
	}
	return key
}

func (g *generator) end(key []byte) []byte {
	return pick(g, nil, []byte{0}, g.key(), []byte(clientv3.GetPrefixRangeEnd(string(key))))
}

func (g *generator) value() []byte {
	return bytes.Repeat([]byte{pick[byte](g, 0, 'x', 'y')}, g.IntN(3)+sometimes(g, 30, 400)+sometimes(g, 8, etcdrow.LongValue))
}

func (g *generator) lease() int64 { return pick[int64](g, 1, 2, 3, -5, math.MaxInt64) }

// someRevision prefers the borders of the history.
func (g *generator) someRevision() int64 {
	kept := g.compacted + g.Int64N(g.revision-g.compacted+1)
	near := g.Int64N(3) - 1
	return pick(g, kept, kept, kept, g.compacted+near, g.revision+near, pick(g, near, g.Int64N(g.revision)))
}

func (g *generator) get() *pb.RangeRequest {
	key := g.key()
	return &pb.RangeRequest{
		Key:               key,
		RangeEnd:          g.end(key),
		Limit:             sometimes(g, 2, pick[int64](g, 1, 2, 5, 12, -1, math.MaxInt64)),
		Revision:          sometimes(g, 3, g.someRevision()),
		SortOrder:         pb.RangeRequest_SortOrder(sometimes(g, 3, g.IntN(3)) + sometimes(g, 60, pick(g, -1, 3))),
		SortTarget:        pb.RangeRequest_SortTarget(sometimes(g, 3, g.IntN(5)) + sometimes(g, 60, pick(g, -1, 5))),
		Serializable:      g.oneIn(8),
		KeysOnly:          g.oneIn(5),
		CountOnly:         g.oneIn(8),
		MinModRevision:    sometimes(g, 15, g.someRevision()),
		MaxModRevision:    sometimes(g, 15, g.someRevision()),
		MinCreateRevision: sometimes(g, 15, g.someRevision()),
		MaxCreateRevision: sometimes(g, 15, g.someRevision()),
	}
}

func (g *generator) put() *pb.PutRequest {
	return &pb.PutRequest{
		Key: g.key(), Value: g.value(), Lease: sometimes(g, 4, g.lease()),
		PrevKv: g.oneIn(2), IgnoreValue: g.oneIn(20), IgnoreLease: g.oneIn(20),
	}
}

func (g *generator) deletion() *pb.DeleteRangeRequest {
	key := g.key()
	return &pb.DeleteRangeRequest{Key: key, RangeEnd: sometimes(g, 3, g.end(key)), PrevKv: g.oneIn(2)}
}

// largeDeletion returns a transaction whose deletions omit the previous values, also in a gateway
// whose threshold the test cannot lower. It first changes a mebibyte, of which nothing stays.
func (g *generator) largeDeletion() *pb.TxnRequest {
	nested := func(r proto.Message) *pb.TxnRequest { return &pb.TxnRequest{Success: operations(r)} }
	padding, key := []byte("padding"), g.key()

	return &pb.TxnRequest{Success: operations(
		nested(&pb.PutRequest{Key: padding, Value: bytes.Repeat([]byte("x"), 512<<10)}),
		nested(&pb.DeleteRangeRequest{Key: padding}),
		nested(g.deletion()), nested(&pb.DeleteRangeRequest{Key: key, RangeEnd: []byte{0}}), g.get(),
	)}
}

func (g *generator) comparison() *pb.Compare {
	revision := pick(g, 0, g.someRevision())
	c := pick(g,
		&pb.Compare{Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: g.Int64N(3)}},
		&pb.Compare{Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: revision}},
		&pb.Compare{Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}},
		&pb.Compare{Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: g.value()}},
		&pb.Compare{Target: pb.Compare_LEASE, TargetUnion: &pb.Compare_Lease{Lease: pick(g, 0, g.lease())}},
		&pb.Compare{Target: pb.Compare_CompareTarget(g.IntN(6))},
	)
	c.Key, c.Result = g.key(), pb.Compare_CompareResult(g.IntN(5))
	c.RangeEnd = sometimes(g, 3, g.end(c.Key))
	return c
}

func (g *generator) transaction(depth int) *pb.TxnRequest {
	r := &pb.TxnRequest{Success: g.branch(depth), Failure: g.branch(depth)}
	for range g.IntN(3) {
		r.Compare = append(r.Compare, g.comparison())
	}
	if g.oneIn(30) {
		r.Compare = slices.Repeat([]*pb.Compare{g.comparison()}, 123+g.IntN(7))
	}
	return r
}

func (g *generator) branch(depth int) (ops []*pb.RequestOp) {
	for range g.IntN(4) {
		var r proto.Message
		switch {
		case g.oneIn(200):
		case depth > 0 && g.oneIn(4):
			r = g.transaction(depth - 1)
		default:
			r = pick[proto.Message](g, g.get(), g.get(), g.put(), g.put(), g.deletion())
		}
		ops = append(ops, operations(r)...)
	}
	return ops
}

// avoidPanic changes the puts that keep a value or a lease after a deletion without an upper bound.
// etcd accepts such a transaction, and panics if the key is gone. A gateway returns an error.
func avoidPanic(r *pb.TxnRequest, deleted bool) bool {
	for _, op := range slices.Concat(r.GetSuccess(), r.GetFailure()) {
		if put := op.GetRequestPut(); put != nil && deleted {
			put.IgnoreValue, put.IgnoreLease = false, false
		}
		unbounded := string(op.GetRequestDeleteRange().GetRangeEnd()) == "\x00"
		deleted = avoidPanic(op.GetRequestTxn(), deleted || unbounded)
	}
	return deleted
}

func operations(requests ...proto.Message) (ops []*pb.RequestOp) {
	for _, r := range requests {
		op := &pb.RequestOp{}
		switch r := r.(type) {
		case *pb.RangeRequest:
			op.Request = &pb.RequestOp_RequestRange{RequestRange: r}
		case *pb.PutRequest:
			op.Request = &pb.RequestOp_RequestPut{RequestPut: r}
		case *pb.DeleteRangeRequest:
			op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}
		case *pb.TxnRequest:
			op.Request = &pb.RequestOp_RequestTxn{RequestTxn: r}
		}
		ops = append(ops, op)
	}
	return ops
}

// streamed is a request for RangeStream.
type streamed struct{ *pb.RangeRequest }

func (g *generator) request() proto.Message {
	switch n := g.IntN(100); {
	case n < 25:
		return g.put()
	case n < 30:
		return g.deletion()
	case n < 50:
		return g.get()
	case n < 55:
		// With a target but no order, etcd sorts each message by itself and repeats keys.
		r := g.get()
		if r.SortOrder == pb.RangeRequest_NONE {
			r.SortTarget = pb.RangeRequest_KEY
		}
		return streamed{r}
	case n < 85:
		r := g.transaction(2)
		avoidPanic(r, false)
		return r
	case n < 91:
		return &pb.LeaseGrantRequest{ID: g.lease(), TTL: pick[int64](g, 7200, 86400, 9e9, 9e9+1)}
	}

	id := g.lease() * pick[int64](g, 1, 1, 1, 0)
	return pick[proto.Message](g,
		&pb.LeaseRevokeRequest{ID: id}, &pb.LeaseKeepAliveRequest{ID: id},
		&pb.LeaseTimeToLiveRequest{ID: id, Keys: !g.oneIn(4)}, &pb.LeaseLeasesRequest{})
}

// maxFutureStart is how far in the future a watch may start.
const maxFutureStart = 5

func (g *generator) watch() *pb.WatchCreateRequest {
	r := &pb.WatchCreateRequest{
		Key:           g.key(),
		StartRevision: pick(g, 0, g.someRevision(), g.someRevision(), g.revision+g.Int64N(maxFutureStart+1)),
		WatchId:       sometimes(g, 3, g.Int64N(20)),
		PrevKv:        g.oneIn(2),
		Fragment:      g.oneIn(4),
	}
	r.RangeEnd = g.end(r.Key)
	for g.oneIn(4) {
		r.Filters = append(r.Filters, pb.WatchCreateRequest_FilterType(g.IntN(3)))
	}
	return r
}
