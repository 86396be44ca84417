package wire

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// History reads the lock and the records of a key.
type History struct {
	Key   []byte
	Bytes int // limits the versions, if it is positive
}

func (*History) Name() string { return "history" }
func (*History) writes() bool { return false }

func (c *History) call(ctx context.Context, rpc tikvpb.TikvClient, kv *kvrpcpb.Context, o ...grpc.CallOption) (answer, error) {
	req := &kvrpcpb.MvccGetByKeyRequest{Context: kv, Key: c.Key}
	if c.Bytes > 0 {
		extpb.MvccGetByKeyRequest(req).AddPageBytes(uint64(c.Bytes))
	}
	return rpc.MvccGetByKey(ctx, req, o...)
}

// ScanLocks reads a page of locks.
type ScanLocks struct {
	Start, End []byte
	UpTo       uint64
	Limit      uint32
}

func (*ScanLocks) Name() string { return "scan locks" }
func (*ScanLocks) writes() bool { return false }
func (c *ScanLocks) bytes() int { return Overhead + len(c.Start) + len(c.End) }

func (c *ScanLocks) request(ctx *kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request {
	body := &kvrpcpb.ScanLockRequest{Context: ctx, StartKey: c.Start, EndKey: c.End, MaxVersion: c.UpTo, Limit: c.Limit}
	return &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_ScanLock{ScanLock: body}}
}
