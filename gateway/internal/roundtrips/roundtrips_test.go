package roundtrips

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
)

// An operation is a call with its number of round trips. A timestamp and a read take one each. A
// lock and a prewrite take two, of which the second is between the leader and a follower.
type operation struct {
	name    string
	trips   int
	callers int
	call    call
}

// A call gets the number of its caller.
type call func(ctx context.Context, n int) error

var value = []byte("1")

func TestRoundTrips(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		wait.NoError(t, "the split", func() error { return c.split(t.Context()) })
		all := append(clientCalls(c.kv), gatewayRequests(c.gateway)...)
		for _, op := range all {
			op.run(t) // opens the connections and fills the caches
		}

		c.distant.Store(true)
		defer c.distant.Store(false)
		for _, op := range all {
			// The median leaves out a run that wakes a region, or renews a lease or a cache.
			var counts []int
			for range 5 {
				counts = append(counts, op.run(t))
			}
			t.Logf("%s: %v", op.name, counts)

			slices.Sort(counts)
			assert.Equal(t, op.trips, counts[len(counts)/2], op.name)
		}

		assert.LessOrEqual(t, firstPut(t, c), 10, "a new client must not find one region after another")
	})
}

// firstPut returns the round trips of a put into all regions, by a client that knows none of them.
func firstPut(t *testing.T, c *cluster) int {
	kv := c.newClient()
	defer kv.Close()

	calls := clientCalls(kv)
	trips := calls[slices.IndexFunc(calls, func(op operation) bool { return op.name == "put of 200 keys" })].run(t)
	t.Logf("put of 200 keys by a new client: %d", trips)
	return trips
}

// run starts the callers evenly over one round trip, and returns the round trips of the slowest.
func (op operation) run(t *testing.T) int {
	took := make([]time.Duration, op.callers)
	var callers sync.WaitGroup
	for n := range op.callers {
		callers.Go(func() {
			pass(roundTrip * time.Duration(n) / time.Duration(op.callers))
			began := time.Now()
			assert.NoError(t, op.call(t.Context(), n), op.name)
			took[n] = time.Since(began)
		})
	}
	callers.Wait()

	pass(4 * roundTrip) // a commit removes its locks in the background
	return int(slices.Max(took).Round(roundTrip) / roundTrip)
}

func keys(n int) (all [][]byte) {
	for i := range n {
		all = append(all, key(i))
	}
	return all
}

func clientCalls(kv *client.Client) []operation {
	get := func(get func(context.Context, []byte) ([]byte, bool, error)) call {
		return func(ctx context.Context, n int) error {
			_, _, err := get(ctx, key(n))
			return err
		}
	}
	put := func(ctx context.Context, n int) error {
		_, err := kv.Txn().Put(ctx, key(n), value)
		return err
	}
	remove := func(ctx context.Context, n int) error {
		_, err := kv.Txn().Delete(ctx, key(n))
		return err
	}
	update := func(o client.TxOptions, read, written [][]byte) call {
		return func(ctx context.Context, _ int) error {
			return kv.UpdateWith(ctx, o, func(tx *client.Tx) error {
				_, err := tx.BatchGetForUpdate(ctx, read)
				for _, k := range written {
					err = errors.Join(err, tx.Put(k, value))
				}
				return err
			})
		}
	}

	writeOnly, pessimistic := client.TxOptions{WriteOnly: true}, client.TxOptions{Pessimistic: true}
	neighbours := [][]byte{key(0), key(regions)}
	return []operation{
		{"get", 2, 1, get(kv.Txn().Get)},
		{"get without a timestamp", 1, 1, get(kv.Txn().GetLatest)},
		{"delete", 3, 1, remove},
		{"put", 3, 1, put},
		{"put with 16 callers", 3, 16, put},
		{"put of three keys", 3, 1, update(writeOnly, nil, keys(3))},
		{"put of 200 keys", 3, 1, update(writeOnly, nil, keys(200))},
		{"read and write three keys", 5, 1, update(client.TxOptions{}, keys(3), keys(3))},
		{"lock and write three keys", 6, 1, update(pessimistic, keys(3), keys(3))},
		{"lock and write two keys of one region", 6, 1, update(pessimistic, neighbours, neighbours)},
		{"pessimistic put of 200 keys", 6, 1, update(pessimistic, nil, keys(200))},
	}
}

// gatewayRequests leaves out the round trip between a program and the gateway.
func gatewayRequests(s *core.Service) []operation {
	each := func(op pb.Operation_Op, value []byte, n int) (ops []*pb.Operation) {
		for _, k := range keys(n) {
			ops = append(ops, &pb.Operation{Op: op, Key: k, Value: value})
		}
		return ops
	}
	gets, puts := each(pb.Operation_GET, nil, 3), each(pb.Operation_PUT, value, 3)
	batch := func(ops []*pb.Operation) call {
		return request(s, (*core.Call).Batch, &pb.BatchRequest{Operations: ops})
	}
	txn := func(exists bool) call {
		return request(s, (*core.Call).Txn, &pb.TxnRequest{
			Conditions: []*pb.Condition{{Key: key(0), Test: &pb.Condition_Exists{Exists: exists}}},
			Success:    slices.Concat(gets, puts),
			Failure:    gets[:1],
		})
	}

	return []operation{
		{"gateway: get", 2, 1, request(s, (*core.Call).Get, &pb.GetRequest{Key: key(0)})},
		{"gateway: latest get", 1, 1, request(s, (*core.Call).Get, &pb.GetRequest{Key: key(0), Latest: true})},
		{"gateway: delete", 3, 1, request(s, (*core.Call).Delete, &pb.DeleteRequest{Key: key(0)})},
		{"gateway: put", 3, 1, request(s, (*core.Call).Put, &pb.PutRequest{Key: key(0)})},
		{"gateway: put if", 5, 1, request(s, (*core.Call).Put, &pb.PutRequest{Key: key(0), IfMatch: []string{"*"}})},
		{"gateway: three puts", 3, 1, batch(puts)},
		{"gateway: three gets", 2, 1, batch(gets)},
		{"gateway: 36 gets", 3, 1, batch(each(pb.Operation_GET, nil, 36))},
		{"gateway: three increments", 6, 1, batch(each(pb.Operation_INCREMENT, nil, 3))},
		{"gateway: a condition, gets and puts", 6, 1, txn(true)},
		{"gateway: a failed condition and a get", 2, 1, txn(false)},
	}
}

func request[Q, R any](s *core.Service, method func(*core.Call, context.Context, *Q) (*R, error), req *Q) call {
	return func(ctx context.Context, _ int) error {
		c, err := s.Begin(ctx, caller.Identity{}, 0)
		if err != nil {
			return err
		}
		defer c.End()

		_, err = method(c, ctx, req)
		return err
	}
}
