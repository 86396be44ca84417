package etcdapi

import (
	"context"
	"io"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

const (
	// smallBytes is the size up to which core.Service counts no memory for a message.
	smallBytes = 8 << 10
	// pieceBytes is how much a client must send or receive within Options.Stall.
	pieceBytes = 256 << 10

	maxHeaderBytes = 16 << 10
	// maxStreamRequest limits a request within a stream, which has two keys at most. It is also how
	// much a client may send of a unary request that has no memory yet.
	maxStreamRequest = 64 << 10
	// maxArriving limits the requests that wait for memory.
	maxArriving = 2048
	// rangeStreamBytes is about what a RangeStream reads at a time. It counts as part of the request,
	// because the stream keeps it while it waits for the memory of a response.
	rangeStreamBytes = 2 << 20
	// maxInflation is the highest ratio that gzip can reach.
	maxInflation = 1032

	// An empty comparison takes two bytes on the wire, and elementBytes once it is decoded. So the
	// elements of a transaction are counted first, unless it has only uncountedBytes.
	maxElements    = 1 << 15
	elementBytes   = 192
	uncountedBytes = 512
)

// grow waits for more memory for the request.
func (c *call) grow(ctx context.Context, bytes int) error {
	if bytes > smallBytes {
		arriving := c.endpoint.server.arriving
		select {
		case arriving <- struct{}{}:
			defer func() { <-arriving }()
		default:
			return rpctypes.ErrGRPCRequestTooManyRequests
		}
	}
	return c.admitted.Grow(ctx, int64(bytes))
}

// growElements waits for the memory of a decoded transaction. A usual one needs none, because requests
// that hold memory while they wait for more could block each other.
func (c *call) growElements(ctx context.Context, n int) error {
	const usual = 512

	switch {
	case n > maxElements:
		return rpctypes.ErrGRPCTooManyOps
	case n > usual:
		return c.grow(ctx, n*elementBytes)
	}
	return nil
}

// countElements returns the number of comparisons and operations in an encoded TxnRequest, including
// nested ones. It stops above the limit, and at a malformed field, as the decoder does.
func countElements(txn []byte, limit int) (n int) {
	const compare, requestTxn = 1, 4 // fields of TxnRequest and RequestOp

	for len(txn) > 0 && n <= limit {
		list, op := cutField(&txn)
		n++

		for list != compare && len(op) > 0 && n <= limit {
			if kind, nested := cutField(&op); kind == requestTxn {
				n += countElements(nested, limit-n)
			}
		}
	}
	return n
}

// cutField removes the first field of a message. content is nil unless the field has a length.
func cutField(message *[]byte) (_ protowire.Number, content []byte) {
	number, kind, size := protowire.ConsumeField(*message)
	if size < 0 {
		*message = nil
		return 0, nil
	}

	if kind == protowire.BytesType {
		_, _, tag := protowire.ConsumeTag(*message)
		content, _ = protowire.ConsumeBytes((*message)[tag:])
	}
	*message = (*message)[size:]
	return number, content
}

// readRequest reads a whole request. Its size is -1 if it is not known.
func readRequest(r io.Reader, size, limit int64) (data []byte, err error) {
	switch {
	case size > limit:
		return nil, rpctypes.ErrGRPCRequestTooLarge
	case size >= 0:
		data = make([]byte, size)
		_, err = io.ReadFull(r, data)
	default:
		data, err = io.ReadAll(io.LimitReader(r, limit+1))
	}

	switch {
	case err != nil:
		return nil, unreadable(err)
	case int64(len(data)) > limit:
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	return data, nil
}

func unreadable(cause error) error {
	return core.Invalid("the request cannot be read: %s", status.Convert(cause).Message())
}

// timeFor returns how long a client may take to send so many bytes.
func timeFor(bytes int, perPiece time.Duration) time.Duration {
	return time.Duration(bytes/pieceBytes+1) * perPiece
}

// holdMessage waits for the memory to encode a response of a stream, unless the stream has ended.
func (e *endpoint) holdMessage(ctx context.Context, m proto.Message) (release func(), _ error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	size := proto.Size(m)
	if size <= smallBytes {
		return func() {}, nil
	}
	return e.holdBytes(ctx, size*callOf(ctx).weight)
}

func (e *endpoint) holdBytes(ctx context.Context, size int) (release func(), _ error) {
	return e.server.o.Service.HoldMessage(ctx, size)
}

// maxLists returns how many RangeStreams may run at a time. They can last long, so they get only half
// of the memory for requests, which is as large as that for responses.
func maxLists(s *core.Service) int64 { return int64(max(1, s.ResponseMemory()/2/rangeStreamBytes)) }

func (e *endpoint) holdList(ctx context.Context) (release func(), _ error) {
	lists := e.server.lists
	waiting, cancel := context.WithTimeout(ctx, e.server.o.Service.Timeout())
	defer cancel()
	if lists.Acquire(waiting, 1) != nil {
		return nil, rpctypes.ErrGRPCRequestTooManyRequests
	}

	if err := callOf(ctx).grow(ctx, rangeStreamBytes); err != nil {
		lists.Release(1)
		return nil, err
	}
	return func() { lists.Release(1) }, nil
}
