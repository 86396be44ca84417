package roundtrips

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/kv/client"
)

// An etcdClient sends each request to a random gateway. It is a cluster.KV, and belongs to one goroutine.
type etcdClient struct {
	*exploration
	random *rand.Rand
}

// request returns the gateway and the context for the next request. One in ten is canceled after
// a few round trips at the latest.
func (c etcdClient) request(ctx context.Context) (*host, context.Context, context.CancelFunc) {
	patience := 3 * time.Second
	if c.random.IntN(10) == 0 {
		patience = upTo(c.random, 8*roundTrip)
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	return c.clients[c.random.IntN(len(c.clients))], ctx, cancel
}

func (c etcdClient) Get(ctx context.Context, key []byte) (value []byte, found bool, _ error) {
	h, ctx, cancel := c.request(ctx)
	defer cancel()

	end := c.ledger.begin()
	resp, err := h.running.Load().Range(ctx, &pb.RangeRequest{Key: key})
	if err != nil {
		return nil, false, err
	}

	end(resp.Header.Revision)
	return valueOf(resp), len(resp.Kvs) > 0, nil
}

func valueOf(resp *pb.RangeResponse) []byte {
	if len(resp.Kvs) == 0 {
		return nil
	}
	return resp.Kvs[0].Value
}

func (c etcdClient) Put(ctx context.Context, key, value []byte) error {
	h, ctx, cancel := c.request(ctx)
	defer cancel()

	end := c.ledger.begin()
	resp, err := h.running.Load().Put(ctx, &pb.PutRequest{Key: key, Value: value})
	if err != nil {
		return c.failedPut(value, err)
	}

	end(resp.Header.Revision)
	c.ledger.notePut(value, resp.Header.Revision)
	return nil
}

func (c etcdClient) CompareAndSwap(ctx context.Context, key, previous, value []byte, _ time.Duration) (client.Swap, error) {
	h, ctx, cancel := c.request(ctx)
	defer cancel()

	unchanged := &pb.Compare{Key: key, Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: previous}}
	if previous == nil {
		unchanged = &pb.Compare{Key: key, Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{}}
	}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}}

	end := c.ledger.begin()
	resp, err := h.running.Load().Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{unchanged}, Success: []*pb.RequestOp{get, put}, Failure: []*pb.RequestOp{get},
	})
	if err != nil {
		return client.Swap{}, c.failedPut(value, err)
	}

	end(resp.Header.Revision)
	if resp.Succeeded {
		c.ledger.notePut(value, resp.Header.Revision)
	} else {
		c.ledger.notePut(value, 0)
	}
	return client.Swap{Swapped: resp.Succeeded, Previous: valueOf(resp.Responses[0].GetResponseRange())}, nil
}

// failedPut takes the word of etcdstore.Store: only a context's error or an unknown outcome leaves
// open whether a write has taken effect.
func (c etcdClient) failedPut(value []byte, err error) error {
	if client.IsOutcomeUnknown(err) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		c.tally.add("unknown outcomes", 1)
		return &client.OutcomeUnknown{Op: "write", Cause: err}
	}

	c.ledger.notePut(value, 0)
	return err
}

// list reads all keys: alone, at an earlier revision, or in a transaction after a put, which may follow
// entries in flight.
func (c etcdClient) list(ctx context.Context) {
	for ; ctx.Err() == nil; pass(upTo(c.random, 6*roundTrip)) {
		all := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
		if c.random.IntN(3) == 0 {
			all.Revision = max(c.ledger.watched()-c.random.Int64N(5), 1)
		}

		txn := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: all}}}}
		if c.random.IntN(2) == 0 {
			put := &pb.PutRequest{Key: fmt.Append(nil, "list/", c.random.IntN(4)), Value: fmt.Append(nil, c.random.Uint64())}
			txn.Success = slices.Insert(txn.Success, 0, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		}

		h, ctx, cancel := c.request(ctx)
		end := c.ledger.begin()
		if resp, err := h.running.Load().Txn(ctx, txn); err == nil {
			end(resp.Header.Revision)
			kvs := resp.Responses[len(resp.Responses)-1].GetResponseRange().Kvs
			c.ledger.noteList(cmp.Or(all.Revision, resp.Header.Revision), kvs)
			c.tally.add("lists", 1)
		}
		cancel()
	}
}

// holdLeases takes one lease after another, and renews each until a renewal comes too late.
func (c etcdClient) holdLeases(ctx context.Context) {
	const ttl = 2
	for id := int64(0); ctx.Err() == nil; pass(roundTrip + upTo(c.random, (ttl+1)*time.Second)) {
		h, ctx, cancel := c.request(ctx)
		if id == 0 {
			id, _ = c.grant(ctx, h, ttl) // the lease also exists if only the put of its key has failed
		} else if alive, err := c.renew(ctx, h, id); alive {
			c.tally.add("renewals", 1)
		} else if err == nil {
			id = 0
		}
		cancel()
	}
}

// compact lets gateways trim the entries that a gateway which is cut off has not read.
func (c etcdClient) compact(ctx context.Context) {
	for ; ctx.Err() == nil; pass(upTo(c.random, 2*time.Second)) {
		h, ctx, cancel := c.request(ctx)
		if _, err := h.running.Load().Compact(ctx, &pb.CompactionRequest{Revision: c.ledger.watched()}); err == nil {
			c.tally.add("compactions", 1)
		}
		cancel()
	}
}
