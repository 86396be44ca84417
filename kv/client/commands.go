package client

import (
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/kvfields"
)

// overhead is the approximate size of a request without its keys and values.
const overhead = 64

// A batched request consists of three structs with the same lifetime. The most frequent
// commands allocate them together.

type getCommand struct{ key []byte }

func (*getCommand) name() string { return "get" }
func (*getCommand) writes() bool { return false }
func (c *getCommand) bytes() int { return overhead + len(c.key) }

func (c *getCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	m := new(struct {
		wrapper tikvpb.BatchCommandsRequest_Request
		kind    tikvpb.BatchCommandsRequest_Request_RawGet
		body    kvrpcpb.RawGetRequest
	})
	m.body.Context, m.body.Key = ctx, c.key
	m.kind.RawGet = &m.body
	m.wrapper.Cmd = &m.kind
	return &m.wrapper
}

type putCommand struct {
	key, value []byte
	ttl        uint64
}

func (*putCommand) name() string { return "put" }
func (*putCommand) writes() bool { return true }
func (c *putCommand) bytes() int { return overhead + len(c.key) + len(c.value) }

func (c *putCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	m := new(struct {
		wrapper tikvpb.BatchCommandsRequest_Request
		kind    tikvpb.BatchCommandsRequest_Request_RawPut
		body    kvrpcpb.RawPutRequest
	})
	m.body.Context, m.body.Key, m.body.Value, m.body.Ttl = ctx, c.key, c.value, c.ttl
	m.kind.RawPut = &m.body
	m.wrapper.Cmd = &m.kind
	return &m.wrapper
}

type deleteCommand struct{ key []byte }

func (*deleteCommand) name() string { return "delete" }
func (*deleteCommand) writes() bool { return true }
func (c *deleteCommand) bytes() int { return overhead + len(c.key) }

func (c *deleteCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawDeleteRequest{Context: ctx, Key: c.key}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawDelete{RawDelete: body}}
}

type batchGetCommand struct {
	keys [][]byte
	size int
}

func (*batchGetCommand) name() string { return "batch get" }
func (*batchGetCommand) writes() bool { return false }
func (c *batchGetCommand) bytes() int { return c.size }

func (c *batchGetCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawBatchGetRequest{Context: ctx, Keys: c.keys}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawBatchGet{RawBatchGet: body}}
}

type batchPutCommand struct {
	pairs    []*kvrpcpb.KvPair
	ttls     []uint64 // none, one for all, or one for each pair
	expiries []uint64 // none, or one for each pair
	size     int
}

func (*batchPutCommand) name() string { return "batch put" }
func (*batchPutCommand) writes() bool { return true }
func (c *batchPutCommand) bytes() int { return c.size }

func (c *batchPutCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawBatchPutRequest{Context: ctx, Pairs: c.pairs, Ttls: c.ttls}
	if c.expiries != nil {
		kvfields.SetExpiries(body, c.expiries)
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawBatchPut{RawBatchPut: body}}
}

type batchDeleteCommand struct {
	keys [][]byte
	size int
}

func (*batchDeleteCommand) name() string { return "batch delete" }
func (*batchDeleteCommand) writes() bool { return true }
func (c *batchDeleteCommand) bytes() int { return c.size }

func (c *batchDeleteCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawBatchDeleteRequest{Context: ctx, Keys: c.keys}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawBatchDelete{RawBatchDelete: body}}
}

// pageLimit is the unknown field of every scan. It is shared, so it has no spare capacity.
var pageLimit = slices.Clip(kvfields.LimitPage(nil, pageBytes))

type scanCommand struct {
	start, end []byte // end is below start in reverse
	limit      uint32
	reverse    bool
	keyOnly    bool
	askTTL     bool
}

func (*scanCommand) name() string { return "scan" }
func (*scanCommand) writes() bool { return false }
func (c *scanCommand) bytes() int { return overhead + len(c.start) + len(c.end) }

func (c *scanCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawScanRequest{Context: ctx, StartKey: c.start, EndKey: c.end,
		Limit: c.limit, Reverse: c.reverse, KeyOnly: c.keyOnly, XXX_unrecognized: pageLimit}
	if c.askTTL {
		kvfields.AskTTLs(body)
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawScan{RawScan: body}}
}

type deleteRangeCommand struct{ start, end []byte }

func (*deleteRangeCommand) name() string { return "delete range" }
func (*deleteRangeCommand) writes() bool { return true }
func (c *deleteRangeCommand) bytes() int { return overhead + len(c.start) + len(c.end) }

func (c *deleteRangeCommand) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawDeleteRangeRequest{Context: ctx, StartKey: c.start, EndKey: c.end}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawDeleteRange{RawDeleteRange: body}}
}

type ttlCommand struct{ key []byte }

func (*ttlCommand) name() string { return "get key ttl" }
func (*ttlCommand) writes() bool { return false }

func (c *ttlCommand) call(ctx context.Context, rpc tikvpb.TikvClient, kv *kvrpcpb.Context, o ...grpc.CallOption) (answer, error) {
	return rpc.RawGetKeyTTL(ctx, &kvrpcpb.RawGetKeyTTLRequest{Context: kv, Key: c.key}, o...)
}

type swapCommand struct {
	key, previous, value []byte // a nil previous means that the key must not exist
	ttl                  uint64
}

func (*swapCommand) name() string { return "compare and swap" }
func (*swapCommand) writes() bool { return true }

func (c *swapCommand) call(ctx context.Context, rpc tikvpb.TikvClient, kv *kvrpcpb.Context, o ...grpc.CallOption) (answer, error) {
	return rpc.RawCompareAndSwap(ctx, &kvrpcpb.RawCASRequest{Context: kv, Key: c.key, Value: c.value,
		PreviousNotExist: c.previous == nil, PreviousValue: c.previous, Ttl: c.ttl}, o...)
}

type checksumCommand struct{ start, end []byte }

func (*checksumCommand) name() string { return "checksum" }
func (*checksumCommand) writes() bool { return false }

func (c *checksumCommand) call(ctx context.Context, rpc tikvpb.TikvClient, kv *kvrpcpb.Context, o ...grpc.CallOption) (answer, error) {
	return rpc.RawChecksum(ctx, &kvrpcpb.RawChecksumRequest{Context: kv, Algorithm: kvrpcpb.ChecksumAlgorithm_Crc64_Xor,
		Ranges: []*kvrpcpb.KeyRange{{StartKey: c.start, EndKey: c.end}}}, o...)
}
