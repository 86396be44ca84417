package stream

import (
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/client/internal/cache"
)

// Answer is any response of a store.
type Answer interface {
	GetRegionError() *errorpb.Error
}

// call is one request on a stream. It passes from the caller to the stream's sender and
// receiver, and back.
type call struct {
	request *tikvpb.BatchCommandsRequest_Request
	bytes   int           // approximate size in a frame
	region  *cache.Region // the destination
	set     *Set          // may be nil

	id     uint64    // on its stream; 0 until it was packed into a frame
	sentAt time.Time // when it was packed, or first seen waiting in the queue

	answer Answer
	err    error         // of the stream; answer is nil then
	done   chan struct{} // capacity 1; signaled once, by the goroutine that removed the call from its stream
}

var calls = sync.Pool{New: func() any { return &call{done: make(chan struct{}, 1)} }}

func newCall(request *tikvpb.BatchCommandsRequest_Request, bytes int) *call {
	c := calls.Get().(*call)
	c.request, c.bytes = request, bytes
	return c
}

// release returns the call to the pool. REQUIRES: done was received or cancel removed the
// call, so no other goroutine refers to it.
func (c *call) release() {
	*c = call{done: c.done}
	calls.Put(c)
}

// result releases a call whose done was received, and returns its result.
func (c *call) result() (Answer, error) {
	a, err := c.answer, c.err
	c.release()
	return a, err
}

func (c *call) finish(a Answer, err error) {
	set := c.set // the caller owns the call and its answer once it is done
	good := set != nil && err == nil && set.Good(a)

	c.answer, c.err = a, err
	c.done <- struct{}{}
	if set != nil {
		set.finished(good)
	}
}

// Unpack returns the wrapped response, or nil for a kind that this client never requests.
func Unpack(r *tikvpb.BatchCommandsResponse_Response) Answer {
	switch cmd := r.GetCmd().(type) {
	case *tikvpb.BatchCommandsResponse_Response_RawGet:
		return nonNil(cmd.RawGet)
	case *tikvpb.BatchCommandsResponse_Response_RawPut:
		return nonNil(cmd.RawPut)
	case *tikvpb.BatchCommandsResponse_Response_RawDelete:
		return nonNil(cmd.RawDelete)
	case *tikvpb.BatchCommandsResponse_Response_RawBatchGet:
		return nonNil(cmd.RawBatchGet)
	case *tikvpb.BatchCommandsResponse_Response_RawBatchPut:
		return nonNil(cmd.RawBatchPut)
	case *tikvpb.BatchCommandsResponse_Response_RawBatchDelete:
		return nonNil(cmd.RawBatchDelete)
	case *tikvpb.BatchCommandsResponse_Response_RawScan:
		return nonNil(cmd.RawScan)
	case *tikvpb.BatchCommandsResponse_Response_RawDeleteRange:
		return nonNil(cmd.RawDeleteRange)
	case *tikvpb.BatchCommandsResponse_Response_Get:
		return nonNil(cmd.Get)
	case *tikvpb.BatchCommandsResponse_Response_BatchGet:
		return nonNil(cmd.BatchGet)
	case *tikvpb.BatchCommandsResponse_Response_Scan:
		return nonNil(cmd.Scan)
	case *tikvpb.BatchCommandsResponse_Response_TxnHeartBeat:
		return nonNil(cmd.TxnHeartBeat)
	case *tikvpb.BatchCommandsResponse_Response_PessimisticLock:
		return nonNil(cmd.PessimisticLock)
	case *tikvpb.BatchCommandsResponse_Response_PessimisticRollback:
		return nonNil(cmd.PessimisticRollback)
	case *tikvpb.BatchCommandsResponse_Response_Prewrite:
		return nonNil(cmd.Prewrite)
	case *tikvpb.BatchCommandsResponse_Response_Commit:
		return nonNil(cmd.Commit)
	case *tikvpb.BatchCommandsResponse_Response_BatchRollback:
		return nonNil(cmd.BatchRollback)
	case *tikvpb.BatchCommandsResponse_Response_ResolveLock:
		return nonNil(cmd.ResolveLock)
	case *tikvpb.BatchCommandsResponse_Response_CheckTxnStatus:
		return nonNil(cmd.CheckTxnStatus)
	case *tikvpb.BatchCommandsResponse_Response_CheckSecondaryLocks:
		return nonNil(cmd.CheckSecondaryLocks)
	case *tikvpb.BatchCommandsResponse_Response_ScanLock:
		return nonNil(cmd.ScanLock)
	}
	return nil
}

func nonNil[T any, P interface {
	*T
	Answer
}](p P) Answer {
	if p == nil {
		return nil
	}
	return p
}
