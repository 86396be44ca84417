package wire

import (
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// forCAS is set in every raw write. Without it, TiKV and stores of 0.6.0 let a concurrent
// compare-and-swap undo the write.
const forCAS = true

// PageBytes is the size at which a store of this release ends a page of a scan.
const PageBytes = 2 << 20

// IsRaw reports whether a command works on raw keys.
func IsRaw(c Command) bool {
	switch c.(type) {
	case *RawGet, *RawPut, *RawDelete, *RawBatchGet, *RawBatchPut, *RawBatchDelete, *RawScan, *RawDeleteRange, *RawTTL, *RawSwap, *RawChecksum:
		return true
	}
	return false
}

// A batched request consists of three structs with the same lifetime. The most frequent
// commands allocate them together.

// RawGet reads a raw key.
type RawGet struct{ Key []byte }

func (*RawGet) Name() string { return "get" }
func (*RawGet) writes() bool { return false }
func (c *RawGet) bytes() int { return Overhead + len(c.Key) }

func (c *RawGet) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	m := new(struct {
		wrapper tikvpb.BatchCommandsRequest_Request
		kind    tikvpb.BatchCommandsRequest_Request_RawGet
		body    kvrpcpb.RawGetRequest
	})
	m.body.Context, m.body.Key = ctx, c.Key
	m.kind.RawGet = &m.body
	m.wrapper.Cmd = &m.kind
	return &m.wrapper
}

// RawPut sets a raw key.
type RawPut struct {
	Key, Value []byte
	TTL        uint64
}

func (*RawPut) Name() string { return "put" }
func (*RawPut) writes() bool { return true }
func (c *RawPut) bytes() int { return Overhead + len(c.Key) + len(c.Value) }

func (c *RawPut) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	m := new(struct {
		wrapper tikvpb.BatchCommandsRequest_Request
		kind    tikvpb.BatchCommandsRequest_Request_RawPut
		body    kvrpcpb.RawPutRequest
	})
	m.body.Context, m.body.Key, m.body.Value, m.body.Ttl, m.body.ForCas = ctx, c.Key, c.Value, c.TTL, forCAS
	m.kind.RawPut = &m.body
	m.wrapper.Cmd = &m.kind
	return &m.wrapper
}

// RawDelete removes a raw key.
type RawDelete struct {
	Key []byte
}

func (*RawDelete) Name() string { return "delete" }
func (*RawDelete) writes() bool { return true }
func (c *RawDelete) bytes() int { return Overhead + len(c.Key) }

func (c *RawDelete) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawDeleteRequest{Context: ctx, Key: c.Key, ForCas: forCAS}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawDelete{RawDelete: body}}
}

// RawBatchGet reads raw keys.
type RawBatchGet struct {
	Keys [][]byte
	Size int
}

func (*RawBatchGet) Name() string { return "batch get" }
func (*RawBatchGet) writes() bool { return false }
func (c *RawBatchGet) bytes() int { return c.Size }

func (c *RawBatchGet) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawBatchGetRequest{Context: ctx, Keys: c.Keys}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawBatchGet{RawBatchGet: body}}
}

// RawBatchPut sets raw keys.
type RawBatchPut struct {
	Pairs    []*kvrpcpb.KvPair
	TTLs     []uint64 // none, one for all, or one for each pair
	Expiries []uint64 // none, or one for each pair
	Size     int
}

func (*RawBatchPut) Name() string { return "batch put" }
func (*RawBatchPut) writes() bool { return true }
func (c *RawBatchPut) bytes() int { return c.Size }

func (c *RawBatchPut) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawBatchPutRequest{Context: ctx, Pairs: c.Pairs, Ttls: c.TTLs, ForCas: forCAS}
	if c.Expiries != nil {
		extpb.RawBatchPutRequest(body).AddExpiries(c.Expiries)
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawBatchPut{RawBatchPut: body}}
}

// RawBatchDelete removes raw keys.
type RawBatchDelete struct {
	Keys [][]byte
	Size int
}

func (*RawBatchDelete) Name() string { return "batch delete" }
func (*RawBatchDelete) writes() bool { return true }
func (c *RawBatchDelete) bytes() int { return c.Size }

func (c *RawBatchDelete) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawBatchDeleteRequest{Context: ctx, Keys: c.Keys, ForCas: forCAS}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawBatchDelete{RawBatchDelete: body}}
}

// pageLimit is the unknown field of every scan. It is shared, so it has no spare capacity.
var pageLimit = func() (f extpb.RawScanRequestFields) {
	f.AddPageBytes(PageBytes)
	return slices.Clip(f)
}()

// RawScan reads a page of raw keys.
type RawScan struct {
	Start, End []byte // end is below start in reverse
	Limit      uint32
	Reverse    bool
	KeyOnly    bool
	AskTTL     bool
	Verify     bool
}

// fields returns the unknown fields that raw and transactional scans share.
func (c *RawScan) fields() []byte {
	f := pageLimit
	if c.Verify {
		f.AddVerify(true)
	}
	return f
}

func (*RawScan) Name() string { return "scan" }
func (*RawScan) writes() bool { return false }
func (c *RawScan) bytes() int { return Overhead + len(c.Start) + len(c.End) }

func (c *RawScan) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawScanRequest{Context: ctx, StartKey: c.Start, EndKey: c.End,
		Limit: c.Limit, Reverse: c.Reverse, KeyOnly: c.KeyOnly}
	*extpb.RawScanRequest(body) = c.fields()
	if c.AskTTL {
		extpb.RawScanRequest(body).AddTTLsWanted(true)
	}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawScan{RawScan: body}}
}

// RawDeleteRange removes a range of raw keys.
type RawDeleteRange struct{ Start, End []byte }

func (*RawDeleteRange) Name() string { return "delete range" }
func (*RawDeleteRange) writes() bool { return true }
func (c *RawDeleteRange) bytes() int { return Overhead + len(c.Start) + len(c.End) }

func (c *RawDeleteRange) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.RawDeleteRangeRequest{Context: ctx, StartKey: c.Start, EndKey: c.End}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawDeleteRange{RawDeleteRange: body}}
}

// RawTTL reads the time to live of a raw key.
type RawTTL struct{ Key []byte }

func (*RawTTL) Name() string { return "get key ttl" }
func (*RawTTL) writes() bool { return false }

func (c *RawTTL) call(ctx context.Context, rpc tikvpb.TikvClient, kv *kvrpcpb.Context, o ...grpc.CallOption) (answer, error) {
	return rpc.RawGetKeyTTL(ctx, &kvrpcpb.RawGetKeyTTLRequest{Context: kv, Key: c.Key}, o...)
}

// RawSwap compares and swaps a raw key.
type RawSwap struct {
	Key, Previous, Value []byte // a nil previous means that the key must not exist
	TTL                  uint64
	Delete               bool // removes the key instead of writing the value
}

func (c *RawSwap) Name() string {
	if c.Delete {
		return "compare and delete"
	}
	return "compare and swap"
}

func (*RawSwap) writes() bool { return true }

func (c *RawSwap) call(ctx context.Context, rpc tikvpb.TikvClient, kv *kvrpcpb.Context, o ...grpc.CallOption) (answer, error) {
	req := &kvrpcpb.RawCASRequest{Context: kv, Key: c.Key, Value: c.Value,
		PreviousNotExist: c.Previous == nil, PreviousValue: c.Previous, Ttl: c.TTL}
	if c.Delete {
		extpb.RawCASRequest(req).AddDelete(true)
	}
	return rpc.RawCompareAndSwap(ctx, req, o...)
}

// RawChecksum sums up a range of raw keys.
type RawChecksum struct{ Start, End []byte }

func (*RawChecksum) Name() string { return "checksum" }
func (*RawChecksum) writes() bool { return false }

func (c *RawChecksum) call(ctx context.Context, rpc tikvpb.TikvClient, kv *kvrpcpb.Context, o ...grpc.CallOption) (answer, error) {
	return rpc.RawChecksum(ctx, &kvrpcpb.RawChecksumRequest{Context: kv, Algorithm: kvrpcpb.ChecksumAlgorithm_Crc64_Xor,
		Ranges: []*kvrpcpb.KeyRange{{StartKey: c.Start, EndKey: c.End}}}, o...)
}
