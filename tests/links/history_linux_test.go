package links

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/tests/isolation"
	"github.com/flotillakv/flotilla/tests/isolation/workload"
)

// requestTimeout is the clients' own. That of the gateway is longer than a recovery may take.
const requestTimeout = 4 * time.Second

var errConflict = errors.New("another transaction has changed a key")

// lists holds the values of the keys that exist. Commas separate the elements of a value.
type lists map[string]string

// history runs transactions through gateways, and records them for isolation.Lists.
type history struct {
	start    time.Time
	elements atomic.Int64

	mu   sync.Mutex
	txns isolation.History
}

func (h *history) add(began time.Time, outcome isolation.Outcome, ops []isolation.Op) {
	h.mu.Lock()
	defer h.mu.Unlock()

	// Each transaction counts as a client of its own, because real time orders them anyway.
	h.txns = append(h.txns, isolation.Txn{
		Client: len(h.txns), Outcome: outcome, Serializable: true, Ops: ops, Began: began.Sub(h.start), Ended: time.Since(h.start),
	})
}

func operation(kind isolation.Kind, key, value string) isolation.Op {
	return isolation.Op{Kind: kind, Key: isolation.Bytes(key), Value: isolation.Bytes(value)}
}

// send runs a transaction, and returns the outcome that the gateway promises.
func send(ctx context.Context, kv pb.KVClient, req *pb.TxnRequest) (*pb.TxnResponse, isolation.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	var trailer metadata.MD
	resp, err := kv.Txn(ctx, req, grpc.Trailer(&trailer))
	switch code := trailer.Get("flotilla-error-code"); {
	case err == nil && resp.Succeeded:
		return resp, isolation.Committed, nil
	case err == nil:
		return nil, isolation.Failed, errConflict
	case len(code) == 0 || code[0] == errcode.OutcomeUnknown:
		return nil, isolation.Unknown, err
	}
	return nil, isolation.Failed, err
}

func (h *history) read(ctx context.Context, kv pb.KVClient, keys []string) (lists, client.Position, error) {
	req := &pb.TxnRequest{}
	for _, key := range keys {
		req.Success = append(req.Success, &pb.Operation{Op: pb.Operation_GET, Key: []byte(key)})
	}
	began := time.Now()
	resp, outcome, err := send(ctx, kv, req)
	if err != nil {
		return nil, client.Position{}, err
	}

	found := lists{}
	var ops []isolation.Op
	for i, key := range keys {
		if resp.Results[i].Found {
			found[key] = string(resp.Results[i].Value)
		}
		ops = append(ops, operation(isolation.Get, key, found[key]))
	}
	h.add(began, outcome, ops)

	at, err := client.ParsePosition(resp.Position)
	return found, at, err
}

// appendTo reads the keys, and then appends a new element to all of them if none has changed.
func (h *history) appendTo(ctx context.Context, kv pb.KVClient, keys []string) error {
	old, _, err := h.read(ctx, kv, keys)
	if err != nil {
		return err
	}

	req, element := &pb.TxnRequest{}, h.elements.Add(1)
	var ops []isolation.Op
	for _, key := range keys {
		unchanged := &pb.Condition{Key: []byte(key), Test: &pb.Condition_Value{Value: []byte(old[key])}}
		if old[key] == "" {
			unchanged.Test = &pb.Condition_Exists{Exists: false}
		}
		longer := strings.TrimPrefix(fmt.Sprintf("%s,%d", old[key], element), ",")

		req.Conditions = append(req.Conditions, unchanged)
		req.Success = append(req.Success, &pb.Operation{Op: pb.Operation_PUT, Key: []byte(key), Value: []byte(longer)})
		ops = append(ops, operation(isolation.Get, key, old[key]), operation(isolation.Append, key, longer))
	}

	began := time.Now()
	_, outcome, err := send(ctx, kv, req)
	h.add(began, outcome, ops)
	return err
}

// check may be called once the writers have stopped.
func (h *history) check(t *testing.T) {
	outcomes := map[isolation.Outcome]int{}
	for _, txn := range h.txns {
		outcomes[txn.Outcome]++
	}
	t.Logf("transactions: %v", outcomes)

	found, skews := isolation.Lists(h.txns)
	assert.NoError(t, workload.Report{Findings: found}.Err())
	assert.Zero(t, skews, "groups of transactions with write skew")
}
