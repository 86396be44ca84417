package etcdapi

import (
	"context"
	"io"
	"slices"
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
	// maxInflation is the highest ratio that gzip can reach.
	maxInflation = 1032

	// An empty comparison takes two bytes on the wire, and elementBytes once it is decoded. So the
	// elements of a transaction are counted first, unless it has only uncountedBytes.
	maxElements    = 1 << 15
	elementBytes   = 192
	uncountedBytes = 512
)

// grow waits for more memory for the request.
func (c *call) grow(ctx context.Context, bytes int) error { return c.admitted.Grow(ctx, int64(bytes)) }

// growElements waits for the memory of a decoded transaction. A usual one needs none, because requests
// that hold memory while they wait for more could block each other.
func (c *call) growElements(ctx context.Context, n int) error {
	const usual = 512

	switch {
	case n > c.endpoint.limits().elements():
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

// readRequest reads a whole request. Its size is -1 if it is not known. The result may use the memory of
// an empty buffer.
func readRequest(buffer []byte, r io.Reader, size, limit int64) (data []byte, err error) {
	switch {
	case size > limit:
		return nil, rpctypes.ErrGRPCRequestTooLarge
	case size >= 0:
		data = slices.Grow(buffer, int(size))[:size]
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

// holdMessage waits for the memory to encode and send a response of a stream, unless the stream has
// ended. The result is nil for a small response.
func (c *call) holdMessage(ctx context.Context, m proto.Message) (*core.Message, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	size := proto.Size(m)
	if held := c.reserved; held != nil && size > smallBytes && size <= c.reservedBytes {
		c.reserved = nil
		held.AwaitClient()
		return held, nil
	}

	c.releaseReserved()
	if size <= smallBytes {
		return nil, nil
	}
	held, err := c.admitted.HoldMessage(ctx, size*c.weight)
	if err != nil {
		return nil, err
	}
	held.AwaitClient()
	return held, nil
}

func (*endpoint) holdBytes(ctx context.Context, size int) (release func(), _ error) {
	held, err := callOf(ctx).admitted.HoldMessage(ctx, size)
	return held.Release, err
}

func (*endpoint) reserveResponse(ctx context.Context, size int) (release func(), _ error) {
	c := callOf(ctx)
	held, err := c.admitted.HoldMessage(ctx, size*c.weight)
	if err != nil {
		return nil, err
	}

	c.reserved, c.reservedBytes = held, size
	return c.releaseReserved, nil
}

func (c *call) releaseReserved() {
	if c.reserved != nil {
		c.reserved.Release()
		c.reserved = nil
	}
}

func (*endpoint) largestResponse(ctx context.Context) int { return callOf(ctx).largestResponse() }

func (*endpoint) holdList(ctx context.Context) (release func(), _ error) {
	c := callOf(ctx)
	c.listing = true
	return c.admitted.HoldList(ctx)
}
